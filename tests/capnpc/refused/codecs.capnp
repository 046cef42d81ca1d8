@0xf2b86d1c73a9e504;

using Codec = import "/troupe/rpc/codec.capnp";

struct Unlimited $Codec.type("Unlimited") {
  name @0 :Text;  # error: needs a limit
  bytes @1 :Data;  # error: needs a limit
  numbers @2 :List(UInt8);  # error: needs a limit
  names @3 :List(Text) $Codec.max("4");  # error: needs a limit
  any @4 :AnyPointer;  # error: has no codec
  other @5 :AnyPointer $Codec.byHand;
}

struct Mixed $Codec.type("Mixed") {
  id @0 :UInt8;  # error: needs a name
  union {
    yes @1 :Void;
    no @2 :Void;
  }
}
