@0xd3a7c1e95b20f468;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Wall $Troupe.actor(state = "WallState") {
  post @0 (text :Text, seconds :UInt32) -> ();
  read @1 () -> (texts :Text) $Troupe.readOnly;
}
struct WallState {}
