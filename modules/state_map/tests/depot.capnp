# Depot: a test actor with StateMaps. Each method runs the step with this number, which is a
# function that the test has written (depot.h).

@0xb93f5d27e6c1a048;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Depot $Troupe.actor(state = "DepotState") {
  change @0 (step :UInt32) -> (result :UInt64);
  look @1 (step :UInt32) -> (result :UInt64) $Troupe.readOnly;
}
interface Shed $Troupe.actor() { store @0 () -> (); }  # Lacks a state.
struct DepotState { rounds @0 :UInt64; }

struct Crate {
  label @0 :Text;
  weight @1 :Float64;
}
struct Waybill {
  from @0 :Depot;
  stops @1 :List(Text);
}
