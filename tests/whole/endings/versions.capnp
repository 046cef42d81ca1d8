@0xd3f1a86c4b927e15;
# Two versions of an actor's interface. See versions_test.cc.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::endings");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Charges $Troupe.actor() {
  charge @0 (cents :Int64, dryRun :Bool, note :Text) -> ();
}
interface OlderCharges {
  charge @0 (cents :Int64) -> ();
}

interface Desk extends(Charges) $Troupe.actor(state = "DeskState") {
  wouldCharge @0 (cents :Int64, dryRun :Bool) -> (cents :Int64) $Troupe.readOnly;
  chargeSlowly @1 (cents :Int64, dryRun :Bool) -> ();
  order @2 (id :Text, cents :Int64, dryRun :Bool) -> () $Troupe.workflow;
  quote @3 () -> (cents :Int64, fee :Int64);
  peek @4 () -> (cents :Int64, fee :Int64) $Troupe.readOnly;
  books @5 () -> (charged :Int64, runs :UInt32) $Troupe.readOnly;
}
interface OlderDesk {
  wouldCharge @0 (cents :Int64) -> (cents :Int64);
  chargeSlowly @1 (cents :Int64) -> ();
  order @2 (id :Text, cents :Int64) -> ();
  quote @3 () -> (cents :Int64);
  peek @4 () -> (cents :Int64);
  books @5 () -> (charged :Int64, runs :UInt32);
}
struct DeskState { charged @0 :Int64; runs @1 :UInt32; }

interface Broker $Troupe.actor(state = "BrokerState") {
  # Both versions have the same schema. Each method returns the sum of a quote of a desk.
  byCall @0 (desk :Text) -> (sum :Int64);
  byReadInCall @1 (desk :Text) -> (sum :Int64);
  byRead @2 (desk :Text) -> (sum :Int64) $Troupe.readOnly;
  byTransaction @3 (desk :Text) -> (sum :Int64);
  byWorkflow @4 (id :Text, desk :Text) -> (sum :Int64) $Troupe.workflow;
}
struct BrokerState { calls @0 :UInt32; }
