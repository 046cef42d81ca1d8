# The example of plain values in docs/guide/schemas.md.
@0xf4a82c6e19d7b350;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Device $Troupe.actor(state = "DeviceState") {
  report @0 (values :Troupe.Map(Text, Troupe.BoxedFloat64),
             charge :Troupe.Optional(Troupe.BoxedUInt8)) -> ();
  sensors @1 () -> (names :List(Text)) $Troupe.readOnly;
  silence @2 () -> (since :Troupe.Optional(Troupe.Duration)) $Troupe.readOnly;
}

struct DeviceState {
  values @0 :Troupe.Map(Text, Troupe.BoxedFloat64);
  lastSeen @1 :Troupe.Optional(Troupe.Time);
  power :union {
    mains @2 :Void;
    battery @3 :UInt8;
  }
}
