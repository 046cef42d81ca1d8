@0x8d2f6b41c0e7a953;
using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Agency $Troupe.actor(state = "AgencyState") {
  book @0 (id :Text, partner :Agency, text :Text = "") -> (receipt :Text) $Troupe.workflow;
  # Runs the test's script.
  approve @1 (id :Text, text :Text) -> () $Troupe.signal;
  note @2 (text :Text) -> (count :UInt64) $Troupe.throws(["FullyBooked"]);
  notes @3 () -> AgencyState $Troupe.readOnly;
  passOn @4 (text :Text) -> ();  # To the partner in the state.
  retract @5 (id :Text) -> () $Troupe.signal;
  signIn @6 (code :Text $Troupe.secret) -> (ticket :Text $Troupe.secret);
}
struct AgencyState { notes @0 :List(Text); partner @1 :Agency; iban @2 :Text $Troupe.secret; }
struct FullyBooked { until @0 :UInt8; }
