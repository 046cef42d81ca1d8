@0x9b1c6f4e07d3a852;
# Test actors. Mill is called as a pool: each call runs on any free Mill object. Miller calls this
# pool.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Mill $Troupe.actor() {
  grind @0 (grain :UInt64, milliseconds :UInt32) -> (flour :UInt64);
  # grind() returns twice the grain after `milliseconds`.

  lend @1 (counter :Text, by :UInt64) -> (value :UInt64);
  # lend() adds `by` to the counter with the key `counter`.

  misuse @2 (how :Text) -> ();
  # misuse() calls a function that actors of a pool may not call, or fails if `how` is "fail".

  callBack @3 (miller :Text) -> (ground :UInt64);
}

interface Miller $Troupe.actor(state = "MillerState") {
  work @0 (grains :UInt32) -> (ground :UInt64);
  ask @1 () -> (ground :UInt64);
  # ask() calls a mill that calls ask() of this miller again. That is an error, because the first
  # ask() still waits for the mill.

  order @2 (milliseconds :UInt32) -> ();
  # order() tells the pool to grind for so long.
}

struct MillerState {
  ground @0 :UInt64;
}
