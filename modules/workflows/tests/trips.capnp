# Trip: a test actor whose workflows reach each status.
@0xc3f08a5d97e1b246;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Trip $Troupe.actor(state = "TripState") {
  book @0 (id :Text, nights :UInt32) -> () $Troupe.workflow;
  decide @1 (id :Text, approved :Bool) -> () $Troupe.signal;
}

struct TripState {}

interface Hotel $Troupe.actor() {
  reserve @0 () -> ();
  release @1 () -> ();
}
