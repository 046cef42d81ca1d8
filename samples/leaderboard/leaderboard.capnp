# leaderboard: one actor that ranks any number of players.

@0xe4a7c1590b3df826;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Leaderboard $Troupe.actor(state = "LeaderboardState") {
  add @0 (player :Text, points :Int64) -> (score :Int64);
  remove @1 (player :Text) -> ();
  score @2 (player :Text) -> (score :Int64) $Troupe.readOnly;
  top @3 (count :UInt16) -> (places :List(Place), players :UInt64) $Troupe.readOnly;
  # top() returns the best players, the best one first, and the number of all players.
}
struct LeaderboardState {}  # All of it is in maps.
struct Place {
  player @0 :Text;
  score @1 :Int64;
}
