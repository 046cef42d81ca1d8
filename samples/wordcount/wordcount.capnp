# wordcount: each distinct word has its own actor. The actor's key is the word.

@0xc81e5d20f7a94b36;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Word $Troupe.actor(state = "WordState") {
  add @0 (occurrences :UInt64 = 1) -> (count :UInt64);
  count @1 () -> (count :UInt64) $Troupe.readOnly;
  crash @2 () -> ();  # Has a bug, for `./dev demo --by crash`.
}

struct WordState { count @0 :UInt64; }
