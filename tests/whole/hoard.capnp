# Hoard: a test actor that grows in every way in which an actor can (memory_test.cc).

@0xc5a1d8e37b649f02;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Hoard $Troupe.actor(state = "HoardState") {
  fill @0 (bytes :UInt32) -> ();
  size @1 () -> (bytes :UInt64) $Troupe.readOnly;
  count @2 () -> (count :UInt64);                        # Changes the state, but not its size.
  erase @3 () -> ();
  put @4 (key :Text, bytes :UInt32) -> ();               # In a StateMap. 0 bytes erase the entry.
  fillAfterWait @5 (bytes :UInt32) -> ();
  fillByReminder @6 (bytes :UInt32) -> ();               # A second later.
  tellFill @7 (other :Text, bytes :UInt32) -> ();
  countAtAndFill @8 (other :Text, bytes :UInt32) -> ();
  tellCountAtAndFill @9 (other :Text, counter :Text, bytes :UInt32) -> ();
  tellPut @10 (other :Text, key :Text) -> ();
}
struct HoardState {
  count @0 :UInt64;
  later @1 :UInt32;
  filling @2 :Text;
}
