# Players submit their totals to a board, so their calls depend on what they have done before.
@0xc3f1a2b4d5968771;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Board $Troupe.actor(state = "BoardState") {
  submit @0 (total :UInt64) -> (place :UInt64);
  add @1 (points :UInt64) -> ();
  look @2 () -> (best :UInt64, submitted :UInt64, sum :UInt64) $Troupe.readOnly;
}
struct BoardState { best @0 :UInt64; submitted @1 :UInt64; sum @2 :UInt64; }

interface Player $Troupe.actor(state = "PlayerState") {
  earn @0 (points :UInt64) -> (total :UInt64);
  # train() sets a reminder that fires `times` times. Each time the player gets a point.
  train @1 (times :UInt64) -> ();
  # give() adds points to the named board and waits for the answer. send() does the same by a
  # one-way call, without waiting.
  give @2 (board :Text, points :UInt64) -> ();
  send @3 (board :Text, points :UInt64) -> ();
  look @4 () -> (total :UInt64, trainings :UInt64) $Troupe.readOnly;
}
struct PlayerState { total @0 :UInt64; trainings @1 :UInt64; }

interface Game $Troupe.actor(state = "GameState") {
  play @0 (player :Text, points :UInt64) -> ();
}
struct GameState { played @0 :UInt64; }
