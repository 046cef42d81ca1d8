# An actor that crashes or blocks where a test tells it to.
@0xe6a4c1d87b395f20;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Buggy $Troupe.actor(state = "BuggyState") {
  add @0 (by :UInt64) -> (value :UInt64);
  value @1 () -> (value :UInt64) $Troupe.readOnly;
  hit @2 (place :Text, bug :Text) -> ();
  # hit() adds 1000, and has `bug` happen in `place`: see buggy.h.
  peek @3 (bug :Text) -> () $Troupe.readOnly;
}

interface BuggyPart $Troupe.actor() {
  hit @0 (bug :Text) -> ();
}

struct BuggyState {
  value @0 :UInt64;
  place @1 :Text;
  bug @2 :Text;
}
