@0xe48a7c1d52b93f06;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Hall $Troupe.actor(state = "HallState") {
  # A hall notes its joins and leaves as "+ann -ann ", and has the hall "witness" note them, too.
  note @0 (event :Text) -> ();
  events @1 () -> (events :Text) $Troupe.readOnly;
  present @2 () -> (users :Text) $Troupe.readOnly;
  erase @3 () -> ();
}
struct HallState { events @0 :Text; }
