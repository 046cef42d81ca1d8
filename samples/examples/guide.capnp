# The interfaces of the examples in docs/guide.
@0xdee89708b823cf41;
using Troupe = import "/troupe/actors/troupe.capnp";

# ---- calls.md

interface PrimeCounter $Troupe.actor() {
  count @0 (from :UInt32, to :UInt32) -> (primes :UInt32);
}
interface PrimeSurvey $Troupe.actor(state = "PrimeSurveyState") {
  run @0 (below :UInt32) -> (primes :UInt32);
}
struct PrimeSurveyState { primes @0 :UInt32; }

interface Chime $Troupe.actor() {
  rang @0 (visitor :Text) -> ();
}
interface Doorbell $Troupe.actor(state = "DoorbellState") {
  connect @0 (chime :Chime) -> ();
  press @1 (visitor :Text) -> ();
}
struct DoorbellState { chime @0 :Chime; }

# ---- failure.md

interface Feed $Troupe.actor() {
  next @0 () -> (line :Text);
}
interface Ticker $Troupe.actor(state = "TickerState") {
  poll @0 () -> (line :Text);
}
struct TickerState { latest @0 :Text; }

interface Courier $Troupe.actor(state = "CourierState") {
  carry @0 (parcel :Text) -> ();
  quit @1 () -> ();
}
struct CourierState { parcels @0 :List(Text); }
interface Dispatcher $Troupe.actor(state = "DispatcherState") {
  assign @0 (parcel :Text, to :Courier) -> ();
}
struct DispatcherState {
  assigned @0 :Troupe.Map(Text, Courier);
  waiting @1 :List(Text);
}

# ---- time.md

interface Auction $Troupe.actor(state = "AuctionState") {
  open @0 (duration :Troupe.Duration) -> ();
  bid @1 (bidder :Text, cents :UInt64) -> (leads :Bool);
}
struct AuctionState {
  endsAt @0 :Troupe.Time;
  leader @1 :Text;
  cents @2 :UInt64;
  winner @3 :Text;
}

interface Digest $Troupe.actor(state = "DigestState") {
  subscribe @0 (timeZone :Text) -> ();
}
struct DigestState { sent @0 :UInt64; }

interface Lamp $Troupe.actor(state = "LampState") {
  fadeTo @0 (percent :UInt8) -> ();
}
struct LampState {
  percent @0 :UInt8;
  target @1 :UInt8;
}

# ---- state.md

interface Notepad $Troupe.actor(state = "NotepadState") {
  write @0 (note :Text) -> (notes :UInt32, callsOfObject :UInt32);
  close @1 () -> ();
  discard @2 () -> ();
}
struct NotepadState { notes @0 :List(Text); }

interface Gauge $Troupe.actor(state = "GaugeState") {
  measure @0 (value :Int32) -> (average :Float64);
}
struct GaugeState { window @0 :List(Int32); }

interface Archive $Troupe.actor(state = "ArchiveState") {
  store @0 (name :Text, text :Text) -> ();
  read @1 (name :Text) -> (text :Troupe.Optional(Text)) $Troupe.readOnly;
}
struct ArchiveState {}

# ---- groups.md

interface Catalog $Troupe.actor() {
  add @0 (product :Text) -> ();
  inStock @1 () -> (products :List(Text), unknown :List(Text)) $Troupe.readOnly;
}

# ---- streams.md

interface LogFile $Troupe.actor(state = "LogFileState") {
  append @0 (number :UInt64, line :Text) -> stream;
  size @1 () -> (lines :UInt64) $Troupe.readOnly;
}
struct LogFileState {}

# ---- web-services.md

interface Donation $Troupe.actor(state = "DonationState") {
  give @0 (cents :UInt32) -> (accepted :Bool);
}
struct DonationState { cents @0 :UInt64; }
struct Gift {
  payment @0 :Text;
  cents @1 :UInt32;
}

interface Inbox $Troupe.actor(state = "InboxState") {
  notify @0 (request :Troupe.HttpRequest) -> ();
}
struct InboxState {
  events @0 :UInt64;
  latest @1 :Text;
}

# ---- workflows.md and testing.md

interface Subscription $Troupe.actor(state = "SubscriptionState") {
  deliver @0 (id :Text, product :Text, month :UInt32 = 1) -> () $Troupe.workflow;
  deliverNow @1 (id :Text) -> () $Troupe.signal;
  stop @2 (id :Text) -> () $Troupe.signal;
}
struct SubscriptionState {
  delivered @0 :UInt32;
  lastError @1 :Text;
}

interface Trial $Troupe.actor(state = "TrialState") {
  run @0 (id :Text) -> () $Troupe.workflow;
}
struct TrialState {
  welcomed @0 :Bool;
  ended @1 :Bool;
}

# ---- schemas.md

interface Device $Troupe.actor(state = "DeviceState") {
  report @0 (values :Troupe.Map(Text, Troupe.BoxedFloat64),
             charge :Troupe.Optional(Troupe.BoxedUInt8)) -> ();
  sensors @1 () -> (names :List(Text)) $Troupe.readOnly;
  silence @2 () -> (since :Troupe.Optional(Troupe.Duration)) $Troupe.readOnly;
}
struct DeviceState {
  values @0 :Troupe.Map(Text, Troupe.BoxedFloat64);
  lastSeen @1 :Troupe.Optional(Troupe.Time);
  power :union {
    mains @2 :Void;
    battery @3 :UInt8;
  }
}

# ---- indexes.md and inspect.md

interface Meal $Troupe.actor(state = "MealState") {
  order @0 (restaurant :Text, cents :UInt32) -> ();
  deliver @1 () -> ();
}
struct MealState $Troupe.index(by = "restaurant, status", order = "orderedAt") {
  restaurant @0 :Text;
  status @1 :MealStatus;
  orderedAt @2 :Troupe.Time;
  cents @3 :UInt32;
}
enum MealStatus {
  open @0;
  delivered @1;
}

interface Restaurant $Troupe.actor() {
  openMeals @0 (after :Text) -> (meals :List(Text), next :Text) $Troupe.readOnly;
}
