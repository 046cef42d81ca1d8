# Actors that call other actors: the players of a game report their points to tables. Each player
# has about as much state as the actors of a real program.

@0xd04be2c5f3a91766;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Player $Troupe.actor(state = "PlayerState") {
  finished @0 (points :UInt32) -> ();
  total @1 () -> (total :UInt64) $Troupe.readOnly;
}
struct PlayerState {
  total @0 :UInt64;
  profile @1 :Data;
}

interface Table $Troupe.actor(state = "TableState") {
  submit @0 (total :UInt64) -> ();
}
struct TableState { best @0 :UInt64; }
