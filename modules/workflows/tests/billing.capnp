# The actors of billing.h.
@0xb3e1d07a5c92f648;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("billing");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Invoice $Troupe.actor(state = "InvoiceState") {
  collect @0 (id :Text, amount :Int64) -> (paid :Int64) $Troupe.workflow $Troupe.throws(["Declined"]);
  decide @1 (id :Text, approved :Bool) -> () $Troupe.signal;
  waive @2 (id :Text) -> () $Troupe.signal;
  status @3 () -> (status :Text) $Troupe.readOnly;
}
struct InvoiceState { status @0 :Text; }
struct Declined { reason @0 :Text; }

interface Plan $Troupe.actor(state = "PlanState") {
  bill @0 (id :Text, month :UInt32, price :Int64) -> () $Troupe.workflow;
  paid @1 () -> (amount :Int64) $Troupe.readOnly;
}
struct PlanState {
  paid @0 :Int64;
  lastError @1 :Text;
}

interface Books $Troupe.actor(state = "BooksState") {
  record @0 (amount :Int64) -> (total :Int64);
}
struct BooksState { total @0 :Int64; }
