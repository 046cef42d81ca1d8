# An actor whose method, called one-way, calls a shop. The shop is busy, refuses, or fails before
# its method runs.
@0xd5a8c1e2f4b39067;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Errand $Troupe.actor(state = "ErrandState") {
  begin @0 () -> ();
  look @1 () -> (over :Bool, done :Bool, refused :Bool, error :Text) $Troupe.readOnly;
  go @2 () -> ();
}
struct ErrandState {
  over @0 :Bool;
  done @1 :Bool;
  refused @2 :Bool;
  error @3 :Text;
}

interface Shop $Troupe.actor(state = "ShopState") {
  buy @0 () -> ();
  # order() buys at the shop `shop`, and passes on the error of that shop.
  order @1 (shop :Text) -> ();
}
struct ShopState { sold @0 :UInt64; }

struct Tour {
  stops @0 :List(Stop);
  struct Stop {
    to @0 :Shop;
    amount @1 :UInt64;
  }
}
