@0xd10959d89cbd864a;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Player $Troupe.actor(state = "PlayerState") {
  give @0 (item :Text, count :UInt32) -> ();
  take @1 (item :Text, count :UInt32) -> () $Troupe.throws(["Lacks"]);
  items @2 () -> (items :Troupe.Map(Text, Troupe.BoxedUInt64)) $Troupe.readOnly;
}
struct PlayerState { items @0 :Troupe.Map(Text, Troupe.BoxedUInt64); }
struct Lacks {
  player @0 :Text;
  item @1 :Text;
}

interface Market $Troupe.actor(state = "MarketState") {
  sell @0 (seller :Player, buyer :Player, item :Text, gold :UInt32) -> () $Troupe.throws(["Lacks"]);
}
struct MarketState { trades @0 :UInt64; }
