# The interfaces of docs/patterns/inlet.md and outlet.md, which the sample `kafka` also uses.
@0xbe5210038f4fe93e;
using Troupe = import "/troupe/actors/troupe.capnp";

# ---- inlet.md

interface Inlet $Troupe.actor(state = "InletState") {
  progress @0 () -> (progress :InletState) $Troupe.readOnly;
  deliver @1 (batch :Batch) -> () $Troupe.throws(["InletBehind"]);
}
struct InletState {
  next @0 :UInt64;                  # All records below this offset have been sent on.
  last @1 :Troupe.Optional(Stamp);  # Of the last of them.
}
struct Batch {  # All records of the source with from <= offset < until, in order.
  from @0 :UInt64;
  until @1 :UInt64;
  records @2 :List(Record);
}
struct Record {
  stamp @0 :Stamp;
  value @1 :Data;
}
struct Stamp {
  offset @0 :UInt64;
  time @1 :Int64;  # The source's timestamp of the record, in any unit.
}
struct InletBehind { next @0 :UInt64; }
struct Reject {
  offset @0 :UInt64;
  why @1 :Text;
  value @2 :Data;
}

# ---- outlet.md

interface Outlet $Troupe.actor(state = "OutletState") {
  add @0 (key :Text, value :Text) -> ();
  confirmed @1 () -> (place :Place) $Troupe.readOnly;
  read @2 (after :Place) -> (events :List(Event))
      $Troupe.readOnly $Troupe.throws(["UnknownPlace"]);
  confirm @3 (place :Place) -> (done :Bool) $Troupe.throws(["UnknownPlace"]);
}
struct OutletState { confirmed @0 :Place; }
struct Event {
  place @0 :Place;
  key @1 :Text;
  value @2 :Text;
}
struct Place {  # The default is the place before the first event.
  number @0 :UInt64;
  id @1 :Text;
}
struct UnknownPlace { confirmed @0 :Place; }

# ---- The application of both pages

interface Meter $Troupe.actor(state = "MeterState") {
  use @0 (units :Int32) -> ();
  total @1 () -> (units :UInt64) $Troupe.readOnly;
}
struct MeterState { units @0 :UInt64; }
struct Usage {
  meter @0 :Text;
  units @1 :Int32;
}
struct Bill {
  meter @0 :Text;
  units @1 :UInt64;
}
