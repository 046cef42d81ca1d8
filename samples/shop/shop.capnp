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
  checkOut @1 (cents :UInt64 = 0) -> (lines :List(Line)) $Troupe.throws(["Refused"]);
  look @2 () -> (lines :List(Line), version :UInt32) $Troupe.readOnly;
  clear @3 () -> ();
}
struct CartState {
  lines @0 :List(Line);
  version @1 :UInt32;  # Rises with each `add`.
}
struct Line {
  product @0 :Text;
  count @1 :UInt32;
  cents @2 :UInt64;
}
struct Refused { reason @0 :Text; }

interface Customer $Troupe.actor(state = "CustomerState") {
  # `cents` is the total that the customer has seen, or 0 for any.
  order @0 (id :Text, cents :UInt64 = 0) -> (cents :UInt64)
      $Troupe.workflow $Troupe.throws(["Refused"]);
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

interface Purchase $Troupe.actor(state = "PurchaseState") {
  open @0 (customer :Text, id :Text, cents :UInt64) -> ();
  mark @1 (stage :Stage) -> ();
  close @2 () -> ();
  look @3 () -> (purchase :PurchaseState) $Troupe.readOnly;
}
struct PurchaseState $Troupe.index(by = "customer", order = "placedAt") {
  customer @0 :Text;
  id @1 :Text;
  cents @2 :UInt64;
  placedAt @3 :Troupe.Time;
  stage @4 :Stage;
}
enum Stage {
  paying @0;
  paid @1;
  shipped @2;
  declined @3;
  failed @4;  # It has ended unpaid, and the customer's card is not to blame.
  refunding @5;
  refunded @6;
  owed @7;    # The refund has failed, and waits for an operator.
}

interface OrderList $Troupe.actor() {
  page @0 (after :Text) -> (orders :List(PurchaseState), next :Text) $Troupe.readOnly;
}
