@0xc4a7e19b52d8f036;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Meter $Troupe.actor(state = "MeterState") {
  add @0 () -> (value :UInt64);
}
struct MeterState { value @0 :UInt64; }

interface Courier $Troupe.actor(state = "CourierState") {
  deliver @0 (id :Text) -> () $Troupe.workflow;  # Has three effects, which do nothing.
}
struct CourierState { unused @0 :Void; }
