# An actor whose state is a plain value with every kind of member, and which declares its errors.
@0xc3a97e15d62b840f;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("carts");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Cart $Troupe.actor(state = "CartState") {
  swap @0 CartState -> CartState;
  buy @1 (item :Text) -> () $Troupe.throws(["SoldOut", "Closed"]);
  buyAt @2 (cart :Cart) -> (item :Text);  # Catches SoldOut.
}

struct CartState {
  lines @0 :List(Line);
  table @1 :List(List(Text));
  flags @2 :List(Bool);
  friends @3 :List(Cart);
  sizes @4 :List(Size);
  payment :union {
    none @5 :Void;
    card @6 :Text;
    value :group { cents @7 :UInt32 = 5; }
  }

  struct Line { item @0 :Text; count @1 :UInt8 = 1; }
  enum Size { small @0; large @1; }
}

struct SoldOut { item @0 :Text; instead @1 :List(Text); }
struct Closed {}
