# A user's daily digest.
@0xd41c7be35a92f017;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Digest $Troupe.actor(state = "DigestState") {
  subscribe @0 (timeZone :Text) -> ();
  sent @1 () -> (count :UInt64) $Troupe.readOnly;
}
struct DigestState {
  sent @0 :UInt64;
}
