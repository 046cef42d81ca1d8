@0x80abe6894771c197;
# A test actor that runs the functions of a test. See puppet.h.

using Troupe = import "/troupe/actors/troupe.capnp";
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");

interface Puppet $Troupe.actor(state = "PuppetState") {
  act @0 () -> ();
  count @1 () -> (calls :UInt64);
  # count() returns how often both methods have run.
  other @2 () -> ();
  take @3 (ref :Puppet) -> ();
  read @4 () -> () $Troupe.readOnly;
}
struct PuppetState { calls @0 :UInt64; }
