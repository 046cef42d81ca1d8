# A test actor that does long work on another thread, or wrongly on its event loop.
@0xb7d20f5ae1c6493d;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Digger $Troupe.actor(state = "DiggerState") {
  dig @0 (depth :UInt32) -> (found :UInt64);
  # dig() works on another thread.
  digHere @1 (milliseconds :UInt32) -> ();
  # digHere() blocks the event loop.
  digLater @2 (milliseconds :UInt32, rest :UInt32) -> ();
  # digLater() waits for 1 ms, then blocks the event loop, and then waits for `rest` ms.
  breakSpade @3 () -> ();
  rest @4 (milliseconds :UInt32) -> () $Troupe.readOnly;
}
struct DiggerState {
  depth @0 :UInt64;
}
