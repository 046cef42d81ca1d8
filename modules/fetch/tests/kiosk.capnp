# A test actor that pays its orders at a service outside the cluster.
@0xe795c936be9895bc;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Kiosk $Troupe.actor(state = "KioskState") {
  buy @0 (order :Text, url :Text) -> (receipt :Text);
  # buy() sends the order to the service at `url`. It fails unless the answer has the status 200.
  notify @1 (request :Troupe.HttpRequest) -> ();
  # notify() is a webhook.
  look @2 () -> (paid :UInt64, notes :Text) $Troupe.readOnly;
  share @3 (method :Text) -> (kiosk :Kiosk);
  # share() returns a ref by which only the method `method` can be called.
  close @4 (kiosk :Kiosk) -> (was :Bool);
  # close() revokes a ref that share() has returned.
  other @5 (key :Text) -> (kiosk :Kiosk);
  # other() returns a ref to the kiosk with the key `key`.
}
struct KioskState {
  paid @0 :UInt64;
  notes @1 :Text;
}
