# Later versions of the savings sample, for schemas_test.sh.

@0xc5e19f03b7a4d268;

using Troupe = import "/troupe/actors/troupe.capnp";

interface SavingsAccount @0xf161b92a749e44dc {  # Was Savings.
  deposit @0 (amount :UInt64) -> (balance :UInt64);
}
struct AccountState { balance @0 :UInt64; overdraft @1 :UInt64; }
struct Renumbered { overdraft @0 :UInt64; balance @1 :UInt64; }

interface Deposits {  # Renamed without care.
  deposit @0 (amount :UInt64) -> (balance :UInt64);
}
