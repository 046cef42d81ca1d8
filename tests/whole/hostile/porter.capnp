@0xd71c4be09a5f3c28;
# A test actor that believes the refs which its callers pass.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Porter $Troupe.actor(state = "PorterState") {
  # The first four have the same parameters, and knock at `to` or watch it.
  byTell @0 (id :Text, to :Porter) -> ();
  byCall @1 (id :Text, to :Porter) -> ();
  byWorkflow @2 (id :Text, to :Porter) -> () $Troupe.workflow;
  keepWatch @3 (id :Text, to :Porter) -> ();
  knock @4 () -> ();  # The porter "closed" fails with OVERLOADED.
  doze @5 () -> ();   # Takes 200 ms.
}

interface LatePorter extends(Porter) {}  # Known, but not hosted.

struct PorterState { knocks @0 :UInt64; }
