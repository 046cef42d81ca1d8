# Archives: test actors with a DiskMap, whose entries follow from the number of their steps.
@0xd1c64be7a2950f38;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::sim");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Archive $Troupe.actor(state = "ArchiveState") {
  step @0 (fail :Bool) -> (steps :UInt64, wrong :Text);
  # step() changes some entries, and throws afterwards if it is to `fail`.
  inspect @1 (from :UInt64, count :UInt32) -> (steps :UInt64, wrong :Text) $Troupe.readOnly;
  # inspect() reads some entries. In both, `wrong` names one that does not fit the steps.
}

struct ArchiveState { steps @0 :UInt64; }
