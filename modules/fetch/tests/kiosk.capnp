# A test actor that pays its orders at a service outside the cluster.
@0xe795c936be9895bc;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Kiosk $Troupe.actor(state = "KioskState") {
  buy @0 (order :Text, url :Text) -> (receipt :Text);
  # buy() sends the order to the service at `url`. It fails unless the answer has the status 200.
  notify @1 (request :Troupe.HttpRequest) -> ();
  # notify() is a webhook.
  look @2 () -> (paid :UInt64, notes :Text) $Troupe.readOnly;
  other @3 (key :Text) -> (kiosk :Kiosk);
  # other() returns a ref to the kiosk with the key `key`. It fails for the key "closed".
}
struct KioskState {
  paid @0 :UInt64;
  notes @1 :Text;
}
