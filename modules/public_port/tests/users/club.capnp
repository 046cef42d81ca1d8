# Actors for the tests of users and rules.
@0xe3a94c17b85d20f6;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Till $Troupe.actor() {
  paid @0 () -> ();
}

interface Porter $Troupe.actor() {
  who @0 () -> (who :Text);
}

interface Club extends(Till) $Troupe.actor(state = "ClubState") {
  admit @0 (user :Text) -> ();
  isMember @1 (user :Text) -> (is :Bool) $Troupe.readOnly;
  invite @2 (club :Club, parties :List(Party)) -> ();
  note @3 (via :Text) -> (who :Text);  # These two say who calls, or ask `via` for it.
  peek @4 (via :Text, ms :UInt32) -> (who :Text) $Troupe.readOnly;
  noted @5 () -> (who :Text) $Troupe.readOnly;
  plan @6 (id :Text) -> () $Troupe.workflow;
}
struct Party {
  host @0 :Troupe.ActorRef;
  guests @1 :List(Club);
}
struct ClubState {
  member @0 :Text;
  noted @1 :Text;
}
