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

interface Aunt $Troupe.actor() {
  give @0 (piggy :Text) -> ();  # Tells the piggy to put in one coin.
}
