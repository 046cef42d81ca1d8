# An actor that fails in each way, and one that reports what it has caught.
@0xb7e2c4a9d1f58306;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("error_class");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Shop $Troupe.actor() {
  buy @0 () -> () $Troupe.throws(["Closed"]);  # Fails in the way that the shop's key names.
}
struct Closed { until @0 :UInt32; }

interface Customer $Troupe.actor() {
  complain @0 (shop :Text) -> (reason :Text);  # Returns the message of the shop's error.
  order @1 (shop :Text) -> ();                 # Lets the shop's error pass.
  orderKnowingly @2 (shop :Text) -> () $Troupe.throws(["Closed"]);
  misuse @3 (how :Text) -> (reason :Text);     # Returns the message of troupe's own error.
}
