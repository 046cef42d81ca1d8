@0xe1a94c07d35b28f6;
# A trip books one seat at each of several Purse actors, whose "money" is free seats, or books no
# seat at all.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";
using Saga = import "/troupe/patterns/saga.capnp";

interface Trip $Troupe.actor(state = "TripState") {
  book @0 (stages :List(Text), stuck :Text) -> ();
  # book() takes one seat at each of the `stages`. If one stage has no seat, the other stages get
  # their seats back. Giving back the seat fails at the stage `stuck`.

  look @1 () -> (open :Bool, done :Bool, failedStep :UInt32, error :Text, trouble :List(Text)) $Troupe.readOnly;
}

struct TripState {
  number @0 :UInt64;  # How many trips have begun so far.
  open @1 :Bool;
  done @2 :Bool;
  stages @3 :List(Text);
  stuck @4 :Text;
  progress @5 :Saga.SagaProgress;
}
