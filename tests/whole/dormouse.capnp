# Dormouse: a durable test actor that sleeps most of the time.
@0xb58e2d47a1c6f093;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Dormouse $Troupe.actor(state = "DormouseState") {
  doze @0 (seconds :UInt32) -> ();  # Sets a reminder, unless `seconds` is 0.
  guard @1 (node :Text) -> ();      # Watches the node.
  naps @2 () -> (naps :UInt64) $Troupe.readOnly;
  lull @3 (mice :UInt32) -> ();  # Tells so many others to doze.
  follow @4 (mouse :Text) -> ();  # Watches it.
}

struct DormouseState { naps @0 :UInt64; }
