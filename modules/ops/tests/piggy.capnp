# Piggy: a test actor whose programs differ in the struct of its state.

@0xe4a7c1d09b35f862;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Piggy $Troupe.actor(state = "PiggyState") {
  put @0 (coins :UInt64) -> (coins :UInt64);
}
struct PiggyState { coins @0 :UInt64; }
struct PiggyWithDebt { coins @0 :UInt64; debt @1 :UInt64; }
struct PiggyWithBonus { coins @0 :UInt64; bonus @1 :UInt64; }
struct PiggyRenumbered { debt @0 :UInt64; coins @1 :UInt64; }

# States whose later versions have more fields: in their own struct, or deeper. `credit` and `year`
# fill the padding of their structs, which so keep their size.
struct Coin { worth @0 :UInt32; }
struct DatedCoin { worth @0 :UInt32; year @1 :UInt32; }
struct Purse { total @0 :UInt32; coins @1 :List(Coin); }
struct PurseOfDated { total @0 :UInt32; coins @1 :List(DatedCoin); }
struct PurseWithCredit {
  total @0 :UInt32;
  coins @1 :List(Coin);
  credit @2 :UInt32;
  note @3 :Text;
  owner @4 :Aunt;
  heir @5 :Aunt;  # Stays empty.
}

interface Aunt $Troupe.actor() {
  give @0 (piggy :Text) -> ();  # Tells the piggy to put in one coin.
}
