@0xf1b86d2c47a9e035;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Customer $Troupe.actor(state = "CustomerState") {
  order @0 (id :Text, wallet :Wallet, item :Text, price :UInt64) -> () $Troupe.workflow;
  decide @1 (id :Text, approved :Bool) -> () $Troupe.signal;
}
struct CustomerState { bought @0 :List(Text); }

interface Wallet $Troupe.actor(state = "WalletState") {
  deposit @0 (amount :UInt64) -> (balance :UInt64);
  withdraw @1 (amount :UInt64) -> ();
}
struct WalletState { balance @0 :UInt64; }
