# bank: accounts, and transfers between them that are completed whichever node dies.

@0xa2c4f6e81b3d5079;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Account $Troupe.actor(state = "AccountState") {
  deposit @0 (amount :UInt64) -> (balance :UInt64);

  transfer @1 (to :Account, amount :UInt64) -> (balance :UInt64) $Troupe.throws(["Overdrawn"]);
  # transfer() takes the amount from this account at once. Once it is answered, the other account
  # will get the amount exactly once, whichever nodes die.

  balance @2 () -> (balance :UInt64) $Troupe.readOnly;
}
struct AccountState { balance @0 :UInt64; }
struct Overdrawn { missing @0 :UInt64; }
