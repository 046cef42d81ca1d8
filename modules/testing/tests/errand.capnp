# A saga whose step calls a shop. The shop is busy, refuses, or fails before its method runs.
@0xd5a8c1e2f4b39067;

using Troupe = import "/troupe/actors/troupe.capnp";
using Saga = import "/troupe/patterns/saga.capnp";

interface Errand $Troupe.actor(state = "ErrandState") {
  begin @0 () -> ();
  look @1 () -> (over :Bool, done :Bool, refused :Bool, error :Text) $Troupe.readOnly;
}
struct ErrandState {
  over @0 :Bool;
  done @1 :Bool;
  progress @2 :Saga.SagaProgress;
}

interface Shop $Troupe.actor(state = "ShopState") {
  buy @0 () -> ();
  # order() buys at the shop `shop`, and passes on the error of that shop.
  order @1 (shop :Text) -> ();
}
struct ShopState { sold @0 :UInt64; }
