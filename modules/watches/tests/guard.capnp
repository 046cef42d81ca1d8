# A test actor that watches other actors, and is watched by them.
@0x9c1d085ee92dc728;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Guard $Troupe.actor(state = "GuardState") {
  watch @0 (who :List(Guard)) -> ();
  unwatch @1 (who :Guard) -> (was :Bool);
  watchNode @2 (name :Text) -> ();
  unwatchNode @3 (name :Text) -> (was :Bool);
  watchAndFail @4 (who :Guard) -> ();
  erase @5 () -> ();
  eraseAndFail @6 () -> ();
  fail @7 () -> ();
  failByItself @8 () -> ();
  # failByItself() starts a timer that throws at once.
  peek @9 (who :Guard) -> () $Troupe.readOnly;
  # peek() tries to watch an actor, which a read-only method may not do.
  notices @10 () -> (state :GuardState $Troupe.reader) $Troupe.readOnly;
  watchAndLeave @11 (who :Guard) -> ();
  say @12 (who :Guard, times :UInt32) -> ();
  hold @13 () -> ();
  # hold() fails as OVERLOADED while GuardOffice::holds is true.
}

struct GuardState {
  notices @0 :List(Text);  # For example "erased x: Guard/x has been erased".
}
