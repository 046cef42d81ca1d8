# The schema of ../first/tills.capnp, with new names.

@0xb3e1d7a05c92f846;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Buyer $Troupe.actor(state = "BuyerState") {
  purchase @0 () -> () $Troupe.renamed("buy");
  plan @1 () -> ();
  book @2 (id :Text) -> (cents :UInt32) $Troupe.workflow $Troupe.renamed("order");
  approve @3 (id :Text) -> () $Troupe.signal;
}
struct BuyerState { extra @0 :UInt32; }

interface Till $Troupe.actor(state = "TillState") {
  charge @0 (amount :UInt32 $Troupe.renamed("cents"), note :Text = "") -> ();
  price @1 () -> (cents :UInt32) $Troupe.readOnly;
}
struct TillState { count @0 :UInt32 $Troupe.renamed("charges"); }

struct Quote { total @0 :UInt32 $Troupe.renamed("cents"); }  # Only a step returns it.
