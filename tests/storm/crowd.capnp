# Test actors that simulate load: players with some state each, and boards to which the players send
# their points.
@0xb96e1f3a7c05d284;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::sim");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Player {
  score @0 (points :UInt64) -> (total :UInt64);
  # score() adds the points to the total, and submits them to the player's board before it answers.
  total @1 () -> (total :UInt64) $Troupe.readOnly;
}

struct PlayerState {
  total @0 :UInt64;
  history @1 :Data;  # Makes the state larger. Each call changes a part of these bytes.
}

interface Board {
  submit @0 (player :Text, points :UInt64) -> (sum :UInt64);
}

struct BoardState { sum @0 :UInt64; }
