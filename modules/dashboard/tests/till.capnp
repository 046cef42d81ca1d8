# Till: what the tests of the dashboard add to the shop: a map, a reminder, a secret, and a method
# whose run can be made to pause.
@0xb4e27c91d05f83a6;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Till $Troupe.actor(state = "TillState") {
  open @0 (code :Text $Troupe.secret, receipts :UInt32, lanes :List(UInt8), express :Bool) -> ();
  restock @1 (product :Text) -> ();
  weigh @2 (id :Text, parcels :UInt32) -> () $Troupe.workflow;  # Has a step for each parcel.
}

struct TillState {
  code @0 :Text $Troupe.secret;
  lanes @1 :List(UInt8);
  express @2 :Bool;
  restocked @3 :UInt32;
}
