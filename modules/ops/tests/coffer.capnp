# Coffer: a test actor whose money is often on its way.

@0xc3f1a8e65d2b7049;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Coffer $Troupe.actor(state = "CofferState") {
  add @0 (coins :Int64, waitMs :UInt32) -> (coins :Int64);
  give @1 (to :Text, waitMs :UInt32) -> ();  # Awaits add() of one coin.
  post @2 (to :Text) -> ();                  # Tells it.
  hoard @3 (waitMs :UInt32) -> ();            # Adds a coin, awaits a call, and adds ten more.
  count @4 () -> (coins :Int64) $Troupe.readOnly;
  erase @5 () -> ();
}

struct CofferState { coins @0 :Int64; }
