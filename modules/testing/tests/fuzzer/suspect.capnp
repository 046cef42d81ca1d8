@0xc81f5b27e94d03a6;
# An actor into which the tests of Fuzzer plant bugs.

using Troupe = import "/troupe/actors/troupe.capnp";

interface Suspect $Troupe.actor(state = "SuspectState") {
  act @0 (other :Suspect, n :Int64) -> (value :Int64) $Troupe.throws(["TooMuch"]);
  look @1 () -> (value :Int64) $Troupe.readOnly;
  add @2 (n :Int64) -> ();
  work @3 (id :Text, other :Suspect) -> () $Troupe.workflow;
  approve @4 (id :Text) -> () $Troupe.signal;
  reject @5 (id :Text) -> () $Troupe.signal;
  refuse @6 () -> () $Troupe.throws(["TooMuch"]);
}
struct SuspectState {
  value @0 :Int64;
  members @1 :List(Int64);
}
struct TooMuch {
  by @0 :Int64;
}

interface Doubler $Troupe.actor() {
  twice @0 (n :Int64) -> (value :Int64);
}
