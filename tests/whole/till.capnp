# Test actors for the loss of a shard: a Till is only in memory, and a Strongbox is durable.
@0xe3a94c17d58b26f1;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";
using Topics = import "/troupe/patterns/topic.capnp";

interface Till $Troupe.actor(state = "TillState") {
  payOut @0 (way :Text, box :Text) -> (balance :UInt64);  # Pays into the box in one of several ways.
  linger @1 (id :Text) -> () $Troupe.workflow;
}
struct TillState { paid @0 :UInt64; }

interface Takings extends(Topics.Listener) $Troupe.actor() {
  taken @0 (cents :UInt64) -> ();
}

interface Strongbox extends(Takings) $Troupe.actor(state = "StrongboxState") {
  deposit @0 (cents :UInt64, seconds :UInt32) -> (balance :UInt64);
  look @1 () -> (balance :UInt64, gaps :UInt64) $Troupe.readOnly;
  order @2 (way :Text) -> ();  # Tells a till to pay out.
  collect @3 (id :Text, way :Text) -> () $Troupe.workflow;
}
struct StrongboxState { balance @0 :UInt64; gaps @1 :UInt64; }
