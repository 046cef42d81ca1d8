@0xf1b86d2c47a9e035;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Customer $Troupe.actor(state = "CustomerState") {
  order @0 (id :Text, item :Text, cents :UInt64) -> (payment :Text)
      $Troupe.workflow $Troupe.throws(["Declined", "NotApproved"]);
  decide @1 (id :Text, approved :Bool) -> () $Troupe.signal;
}
struct CustomerState { bought @0 :List(Text); }

struct Declined { status @0 :UInt32; }
struct NotApproved { reason @0 :Text; }
