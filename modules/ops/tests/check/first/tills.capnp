# The types of tills.cc.

@0xb3e1d7a05c92f846;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Buyer $Troupe.actor(state = "BuyerState") {
  buy @0 () -> ();
  plan @1 () -> ();
  order @2 (id :Text) -> (cents :UInt32) $Troupe.workflow;
  approve @3 (id :Text) -> () $Troupe.signal;
}
struct BuyerState { extra @0 :UInt32; }

interface Till $Troupe.actor(state = "TillState") {
  charge @0 (cents :UInt32, note :Text = "") -> ();
  price @1 () -> (cents :UInt32) $Troupe.readOnly;
}
struct TillState { charges @0 :UInt32; }

struct Quote { cents @0 :UInt32; }  # Only a step returns it.
