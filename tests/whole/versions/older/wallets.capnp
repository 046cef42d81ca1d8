# The older schema of wallets.cc.

@0xb3e1d7a05c92f856;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Wallet $Troupe.actor(state = "WalletState") {
  charge @0 (cents :Int64) -> (charged :Int64);
}
struct WalletState { charged @0 :Int64; }
