@0xc3b7a95f2d18e640;
# Test actors (desks) that call each other in circles, for tests of $reentrant methods.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Desk $Troupe.actor(state = "DeskState") {
  tour @0 (way :List(Text), how :Text) -> (tours :UInt64, marks :UInt64);
  # tour() counts half a tour, and sends a call through the desks in `way`. The last of these desks
  # calls back: it calls mark() of the desk that runs tour() and waits. Then tour() counts the other
  # half.

  pass @1 (way :List(Text), back :Text, how :Text) -> (seen :Int64);
  # pass() calls pass() of the next desk in `way`. If `way` is empty, it calls mark() of the desk
  # `back` instead. Returns the result or error of mark().

  mark @2 (how :Text) -> (seen :Int64) $Troupe.reentrant;
  # mark() counts a mark, and returns how many half tours this desk has counted. `how` can change
  # that: with "fail" mark() throws, with "look" it counts no mark, and with "wait" it waits until
  # the test opens DeskOffice::gate.

  look @3 () -> (halves :UInt64, tours :UInt64, marks :UInt64, told :UInt64) $Troupe.readOnly;
  seen @4 () -> (halves :UInt64) $Troupe.readOnly $Troupe.reentrant;
  told @5 () -> ();
  beside @6 (name :Text) -> (key :Text) $Troupe.readOnly;
}

struct DeskState {
  halves @0 :UInt64;
  tours @1 :UInt64;
  marks @2 :UInt64;
  told @3 :UInt64;
}
