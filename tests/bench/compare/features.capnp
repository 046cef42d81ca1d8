# Actors for the comparisons with other systems. They use each feature as the guide shows it, with
# data of ordinary shapes. Each write is counted, so that the totals prove the work. No total() is
# read-only, because a read makes its shard renew leases for a minute, which later rows would pay for.

@0x9b64e0d7a2c35f18;

using Troupe = import "/troupe/actors/troupe.capnp";

interface News $Troupe.actor() {
  said @0 (text :Text) -> ();
}

interface Counter extends(News) $Troupe.actor(state = "CounterState") {
  # said() adds 1.
  add @0 (by :UInt64) -> (value :UInt64);
  value @1 () -> (value :UInt64) $Troupe.readOnly;
  set @2 (value :UInt64) -> (value :UInt64);
  remind @3 (name :Text) -> (value :UInt64);  # Sets a reminder that soon adds 1.
}
struct CounterState { value @0 :UInt64; }

interface Teller $Troupe.actor(state = "CounterState") {
  # These methods add 1 to each of the counters, and return their number.
  ask @0 (counters :List(Text)) -> (value :UInt64);  # Awaits one after the other.
  notify @1 (counters :List(Text)) -> (value :UInt64);  # By one-way calls.
  scatter @2 (counters :List(Text)) -> (value :UInt64);  # By CallAll.
  transfer @3 (counters :List(Text)) -> (value :UInt64);  # In a transaction.

  # These add their work to the teller's own total.
  post @4 (url :Text) -> (value :UInt64);
  sell @5 (id :Text, effects :UInt32) -> (value :UInt64) $Troupe.workflow;
  # Each effect does nothing, and returns 1.
  count @6 (id :Text) -> (value :UInt64) $Troupe.workflow;  # Has a single Step.

  total @7 () -> (value :UInt64);
}

struct Person {  # About 500 bytes.
  id @0 :UInt64;
  email @1 :Text;
  givenName @2 :Text;
  familyName @3 :Text;
  street @4 :Text;
  city @5 :Text;
  postcode @6 :Text;
  country @7 :Text;
  phone @8 :Text;
  language @9 :Text;
  joined @10 :Troupe.Time;
  seen @11 :Troupe.Time;
  logins @12 :UInt64;
  cents @13 :Int64;
  rating @14 :Float64;
  verified @15 :Bool;
  plan @16 :Text;
  tags @17 :List(Text);
  referrer @18 :Troupe.Optional(Text);
  token @19 :Text;
}

interface Profile $Troupe.actor(state = "Person") {
  fill @0 (id :UInt64) -> (value :UInt64);
  login @1 () -> (value :UInt64);
  total @2 () -> (value :UInt64);  # The logins.
  view @3 () -> (person :Person) $Troupe.readOnly;
}

struct Item {  # 56 bytes in a message, and about 80 as JSON.
  id @0 :UInt64;
  name @1 :Text;
  cents @2 :UInt32;
  count @3 :UInt32;
  weight @4 :Float64;
}

interface Entries $Troupe.actor() {
  # A collection of numbered entries, each of which has a count.
  fill @0 (from :UInt32, to :UInt32) -> ();  # With counts of 1. From 0, it replaces all entries.
  change @1 (at :UInt32) -> (value :UInt64);  # Adds 1 to a count.
  total @2 () -> (value :UInt64);
}

interface Shelf extends(Entries) $Troupe.actor(state = "ShelfState") {
  toggle @0 () -> (value :UInt64);  # Appends an item, or removes the appended one.
  list @1 () -> (items :List(Item)) $Troupe.readOnly;
  sum @2 (items :List(Item)) -> (value :UInt64) $Troupe.readOnly;  # Of the counts.
  put @3 (items :List(Item)) -> (value :UInt64);  # Replaces all items, and adds 1 to each count.
}
struct ShelfState {
  items @0 :List(Item);
  toggles @1 :UInt64;
}

interface Ledger extends(Entries) $Troupe.actor(state = "LedgerState") {
  toggle @0 (at :UInt32) -> (value :UInt64);  # Inserts a key, or erases the inserted one.
}
struct LedgerState {
  counts @0 :Troupe.Map(Text, Troupe.BoxedUInt64);
  toggles @1 :UInt64;
  inserted @2 :Text;
}

interface Catalog extends(Entries) $Troupe.actor(state = "CounterState") {}  # Has a StateMap.
interface Archive extends(Entries) $Troupe.actor(state = "CounterState") {}  # Has a DiskMap.

interface Parcel $Troupe.actor(state = "ParcelState") {
  fill @0 (id :UInt64) -> (value :UInt64);
  scan @1 () -> (value :UInt64);  # Moves it in its index.
  total @2 () -> (value :UInt64);  # The scans.
  depot @3 () -> (value :UInt64) $Troupe.readOnly;
}
struct ParcelState $Troupe.index(by = "depot", order = "seen") {
  depot @0 :UInt32;  # One of 2,000.
  seen @1 :Troupe.Time;
  scans @2 :UInt64;
  address @3 :Text;
}
