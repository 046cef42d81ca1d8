@0xd3f1a86c4b927e05;
# Test actors for the ways in which work ends. See endings_fixture.h.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::endings");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Jobs $Troupe.actor() {
  job @0 () -> () $Troupe.throws(["Declined"]);
}

interface Hand extends(Jobs) $Troupe.actor(state = "HandState") {
  # Runs the function of the test in job(), look(), a reminder or a notice.
  look @0 () -> () $Troupe.readOnly $Troupe.throws(["Declined"]);
  prepare @1 () -> ();  # Runs another function of the test, which sets such work in motion.
  jobsDone @2 () -> (count :UInt32) $Troupe.readOnly;
}
struct HandState { jobs @0 :UInt32; }

interface Till $Troupe.actor(state = "TillState") {
  put @0 (cents :Int64) -> ();
  take @1 (cents :Int64) -> () $Troupe.throws(["Declined"]);
  cents @2 () -> (cents :Int64) $Troupe.readOnly;
  close @3 () -> ();
}
struct TillState { cents @0 :Int64; }

interface Scales $Troupe.actor() {
  # For a pool. Both methods throw Declined.
  declared @0 () -> () $Troupe.throws(["Declined"]);
  undeclared @1 () -> ();
}

struct Declined {}
