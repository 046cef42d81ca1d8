@0xd7c3a91f5be0429a;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Mime $Troupe.actor(state = "MimeState") {
  # Each method runs a script of the test (script_test.cc), and returns the state.
  play @0 (script :Text) -> (text :Text);
  newer @1 (script :Text) -> (text :Text);  # Some tests leave it out of older programs.
  read @2 (script :Text) -> (text :Text) $Troupe.readOnly;
}

struct MimeState {
  text @0 :Text;
}
