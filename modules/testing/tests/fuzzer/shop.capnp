@0xd4a7c1e95b3f2068;
# An actor whose code the tests of updates change.

using Troupe = import "/troupe/actors/troupe.capnp";

interface Shop $Troupe.actor(state = "ShopState") {
  order @0 (id :Text) -> () $Troupe.workflow;
  edition @1 () -> (number :UInt32) $Troupe.readOnly;
}
struct ShopState {
  shipped @0 :UInt32;
  confirmed @1 :UInt32;
}
