# An actor that burdens, blocks or crashes a real node.

@0xd1f3a58b6c207e94;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Tally {
  add @0 (by :Int64) -> (value :Int64);
  get @1 () -> (value :Int64) $Troupe.readOnly;
  keep @2 (data :Data) -> ();
  # keep() makes `data` part of the state.
  ballast @3 (bytes :UInt64) -> (data :Data) $Troupe.readOnly;
  # ballast() returns `bytes` bytes.
  work @4 (microseconds :UInt64) -> (value :Int64);
  # work() adds 1 to the value, and keeps the processor busy for `microseconds`.
  misbehave @5 (node :Text, milliseconds :UInt64) -> ();
  # On the named node, misbehave() computes for `milliseconds`, or crashes if that is 0.
}

struct TallyState { value @0 :Int64; data @1 :Data; }
