@0xd7b3a5c1e8f24967;
# Test actors that pass numbered one-way calls on.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Sluice $Troupe.actor(state = "SluiceState") {
  pour @0 (to :Text, count :UInt32, bytes :UInt32) -> ();  # Tells take() `count` times.
  take @1 (number :UInt64, water :Text) -> ();
  look @2 () -> (taken :UInt64, outOfOrder :UInt64) $Troupe.readOnly;
  introduce @3 (to :Text, whom :Text) -> ();  # Tells meet().
  meet @4 (other :Sluice) -> ();
}

interface Spring $Troupe.actor(state = "SluiceState") {
  pour @0 (to :Text) -> ();
}

struct SluiceState {
  poured @0 :UInt64;
  taken @1 :UInt64;
  outOfOrder @2 :UInt64;
}
