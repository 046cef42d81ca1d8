@0xc94e27b1d6a3f850;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Shop $Troupe.actor(state = "ShopState") {
  order @0 (id :Text) -> () $Troupe.workflow;
  approve @1 (id :Text) -> () $Troupe.signal;
  notify @2 (id :Text) -> () $Troupe.workflow;
  fail @3 (id :Text) -> () $Troupe.workflow;
}
struct ShopState {}

interface Till $Troupe.actor(state = "TillState") {
  charge @0 (order :Text, currency :Text = "") -> ();
}
struct TillState { charges @0 :List(Text); }
