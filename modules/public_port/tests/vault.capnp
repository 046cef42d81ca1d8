# An actor that stores what users send, in each of the ways in which a call can cause growth.
@0xb7e41c09d5a3f268;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Vault $Troupe.actor(state = "VaultState") {
  put @0 (bytes :UInt32) -> ();  # Replaces the contents.
  append @1 (bytes :UInt32) -> ();
  forward @2 (key :Text, bytes :UInt32) -> ();  # Tells another vault to append.
  # Changes another vault without growth, and then lets it append.
  relay @3 (key :Text, bytes :UInt32) -> ();
  count @4 () -> (calls :UInt64);
  size @5 () -> (bytes :UInt64) $Troupe.readOnly;
  erase @6 (lastWords :Text) -> ();  # Publishes them to the topic with its key, if there are any.
  say @7 (topic :Text, text :Text) -> ();
  open @8 (pin :UInt16 $Troupe.secret, keys :Troupe.Map(Text, Keyholder)) -> ()
      $Troupe.throws(["Locked"]);
}
struct VaultState {
  contents @0 :Text;
  calls @1 :UInt64;
  owner @2 :Keyholder;
}
struct Keyholder {
  name @0 :Text;
  password @1 :Text $Troupe.secret;
  answers @2 :Troupe.Map(Text, Text) $Troupe.secret;
}
struct Locked {
  tried @0 :Troupe.Map(Text, Keyholder);
}
