@0xb7e3d1a95c48f026;
# An actor with each kind of plain value, for the tests of what the test kit makes of them.

using Troupe = import "/troupe/actors/troupe.capnp";

interface Twin $Troupe.actor(state = "TwinState") {
  report @0 (sensor :Text, value :Int64, room :Troupe.Optional(Text)) -> ();
  echo @1 (values :Troupe.Map(Text, Troupe.BoxedInt64), tags :Troupe.Set(Text),
           times :List(Troupe.Time), pause :Troupe.Optional(Troupe.Duration), twin :Twin,
           any :Capability, bytes :Data, state :TwinState) -> (state :TwinState, count :UInt32);
  history @2 () -> (times :Troupe.Map(Text, List(Troupe.Optional(Troupe.Time))));
  neighbour @3 () -> (twin :Twin);
}
struct TwinState {
  values @0 :Troupe.Map(Text, Troupe.BoxedInt64);
  seen @1 :Troupe.Optional(Troupe.Time);
  place :union {
    nowhere @2 :Void;
    room @3 :Text;
  }
}
