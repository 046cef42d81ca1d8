# Actors for the tests of the public port.
@0xd41c7be29a63f508;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Stall $Troupe.actor(state = "StallState") {
  add @0 (by :UInt64) -> (value :UInt64);
  value @1 () -> (value :UInt64) $Troupe.readOnly;
  say @2 (topic :Text, text :Text) -> ();  # Publishes Crier.said.
  slow @3 (ms :UInt32) -> (value :UInt64);  # Adds 1, and then waits.
  refuse @4 (text :Text) -> () $Troupe.throws(["NoDeal"]);  # Without a text, a check fails.
  big @5 (bytes :UInt32) -> (text :Text) $Troupe.readOnly;
  secret @6 () -> ();
  meet @7 (other :Stall) -> ();
  welcomes @8 (user :Text) -> (yes :Bool) $Troupe.readOnly;
}
struct NoDeal { why @0 :Text; }
struct StallState { value @0 :UInt64; }

interface Crier $Troupe.actor() {
  said @0 (text :Text) -> ();
}

interface Warden $Troupe.actor() {
  admits @0 (user :Text) -> (yes :Bool) $Troupe.readOnly;
}
