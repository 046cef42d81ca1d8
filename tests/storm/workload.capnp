# The actors that the workloads in cells.h and races.h call.
@0xc3b1a68e5d7f2094;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::sim");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Cell {
  add @0 (by :UInt64) -> (value :UInt64);
  get @1 () -> (value :UInt64) $Troupe.readOnly;
  write @2 (value :UInt64) -> ();
  addTo @3 (other :Text, by :UInt64) -> (value :UInt64);
  # addTo() adds `by` to this cell, and calls the cell `other` to add `by` there, too.
  misbehave @4 () -> ();
  # misbehave() runs the code that the storm has planted, if any (Arena::planted).
}

struct CellState { value @0 :UInt64; }

interface Slate {
  read @0 () -> (value :Text) $Troupe.readOnly;
  write @1 (value :Text) -> ();
  cas @2 (expected :Text, value :Text) -> (done :Bool);
  # cas() writes `value` if the slate holds `expected`.
}

struct SlateState { value @0 :Text; }
