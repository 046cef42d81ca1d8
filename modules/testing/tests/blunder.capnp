# An actor that misuses the API, for the tests of error messages.
@0xb7a3d915e2c8406f;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Blunder $Troupe.actor(state = "BlunderState") {
  commit @0 (what :Text) -> (bytes :Data);
  look @1 (what :Text) -> () $Troupe.readOnly;
  take @2 (bytes :Data) -> ();
}
struct BlunderState { bytes @0 :Data; }

interface Other $Troupe.actor() { ask @0 () -> (); }
