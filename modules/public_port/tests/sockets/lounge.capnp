# An actor for the tests of bans.
@0xb91e6d3a5c07f248;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Lounge $Troupe.actor(state = "LoungeState") {
  admit @0 (user :Text) -> ();
  isMember @1 (user :Text) -> (yes :Bool) $Troupe.readOnly;
  expel @2 (user :Text) -> ();
  banForADay @3 (user :Text) -> ();
  present @4 () -> (users :List(Text)) $Troupe.readOnly;
  forget @5 (user :Text) -> ();
}
struct LoungeState { members @0 :List(Text); }
