@0xed9873dc3fc75b35;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Product $Troupe.actor(state = "ProductState") {
  offer @0 (cents :UInt32, count :UInt32) -> ();
  take @1 (count :UInt32) -> (cents :UInt64) $Troupe.throws(["SoldOut"]);
  putBack @2 (count :UInt32) -> ();
  look @3 () -> (cents :UInt32, stock :UInt32) $Troupe.readOnly;
}
struct ProductState {
  cents @0 :UInt32;
  stock @1 :UInt32;
}
struct SoldOut { left @0 :UInt32; }

interface Cart $Troupe.actor(state = "CartState") {
  add @0 (product :Text, count :UInt32 = 1) -> (lines :List(Line))
      $Troupe.throws(["SoldOut", "Refused"]);
  checkOut @1 () -> (lines :List(Line));
}
struct CartState { lines @0 :List(Line); }
struct Line {
  product @0 :Text;
  count @1 :UInt32;
  cents @2 :UInt64;
}
struct Refused { reason @0 :Text; }

interface Customer $Troupe.actor(state = "CustomerState") {
  order @0 (id :Text) -> (cents :UInt64) $Troupe.workflow $Troupe.throws(["Refused"]);
  shipped @1 (id :Text, parcel :Text) -> () $Troupe.signal;
}
struct CustomerState {
  spent @0 :UInt64;
  parcels @1 :List(Text);
}
struct Payment {  # As the payment provider wants it, in JSON.
  payment @0 :Text;
  cents @1 :UInt64;
}
