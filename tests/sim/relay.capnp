# A test actor that passes calls on to another relay, in every way in which an actor can make calls.
@0xfc59fcd414b7b1f7;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Hand $Troupe.actor() {
  touch @0 (key :Text) -> ();
  # touch() adds one to the counter of the Relay actor with the key `key`.
}

interface Relay $Troupe.actor(state = "RelayState") {
  add @0 (by :UInt64) -> (value :UInt64);
  pass @1 (to :Text) -> ();
  inform @2 (to :Text) -> ();
  passInRead @3 (to :Text) -> () $Troupe.readOnly;
  byPool @4 (to :Text) -> ();
  byChild @5 (to :Text) -> ();
  later @6 (to :Text) -> ();
  # later() starts a timer, which calls add() of the relay `to`.
  fail @7 () -> ();
  value @8 () -> (value :UInt64) $Troupe.readOnly;
  addLater @9 (ms :UInt64) -> (value :UInt64);
  passWith @10 (to :Text, key :Text, value :Text) -> ();
  passLater @11 (to :Text) -> ();
  # passLater() waits for a second, and then calls add() of the relay `to`.
  readNeighbour @12 () -> ();
  # readNeighbour() calls value() of a relay in the same shard.
}

struct RelayState {
  value @0 :UInt64;
}
