# Twin: a test actor with maps, sets, optionals, times and durations.
@0xb7e2a94c61d05f38;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Twin $Troupe.actor(state = "TwinState") {
  put @0 (twin :TwinState) -> ();
  get @1 () -> (twin :TwinState) $Troupe.readOnly;
  later @2 (time :Troupe.Time, by :Troupe.Duration, times :Troupe.Optional(Troupe.BoxedUInt32))
      -> (time :Troupe.Time) $Troupe.readOnly;
  square @3 (of :UInt64, id :UInt64 $Troupe.bigint)
      -> (square :UInt64, ids :List(UInt64) $Troupe.bigint) $Troupe.readOnly;
  lease @4 (timeout :UInt32) -> (timeout :UInt32) $Troupe.readOnly;
}

struct TwinState $Troupe.index(by = "battery", order = "seen") {
  reported @0 :Troupe.Map(Text, Troupe.BoxedFloat64);
  places @1 :Troupe.Map(Troupe.BoxedInt64, Place) $Troupe.bigint;
  switches @2 :Troupe.Map(Troupe.BoxedBool, BoxedMode);
  outages @3 :Troupe.Map(Troupe.Time, Troupe.Duration);
  peers @4 :Troupe.Map(Twin, Troupe.Optional(Text));
  tags @5 :Troupe.Set(Text);
  modes @6 :Troupe.Set(BoxedMode);
  battery @7 :Troupe.Optional(Troupe.BoxedUInt8);
  seen @8 :Troupe.Time;
  period @9 :Troupe.Duration = (seconds = 30);

  struct Place {
    name @0 :Text;
    visits @1 :List(Troupe.Time);
  }
  enum Mode {
    eco @0;
    boost @1;
  }
  struct BoxedMode $Troupe.boxed { value @0 :Mode; }
}
