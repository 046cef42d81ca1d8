# Maps, sets, optionals, times and durations, for the tests of their JSON.
@0xa4d1f6b82c7e9053;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Shelf {
  put @0 (names :Troupe.Set(Text), forms :Troupe.Set(Troupe.Time),
          every :Troupe.Duration = (seconds = 30),
          byLabel :Troupe.Map(Text, Forms.BoxedShade)) -> ();
}

struct Forms {
  union {
    nothing @0 :Void;
    byText @1 :Troupe.Map(Text, Troupe.BoxedFloat64);
    byNumber @2 :Troupe.Map(Troupe.BoxedInt64, Forms);
    byBool @3 :Troupe.Map(Troupe.BoxedBool, List(Text));
    byShade @4 :Troupe.Map(BoxedShade, Troupe.Optional(Text));
    byData @5 :Troupe.Map(Data, Troupe.Set(Text));
    pauses @6 :Troupe.Set(Troupe.Duration);
    counts @7 :List(Troupe.Optional(Troupe.BoxedUInt8));
    time @8 :Troupe.Time;
    duration @9 :Troupe.Duration;
    next @10 :Troupe.Optional(Forms);
    defaults @11 :Defaults;
    nested @12 :Nested;
  }

  struct Nested {
    chain @0 :Chain;
    head @1 :Head;
  }
  struct Head {
    size @0 :UInt8 = 3;
    first @1 :Chain;
  }
  struct Chain {
    link :group {
      next @0 :Chain;
    }
  }

  struct Defaults {
    map @0 :Troupe.Map(Text, Text);
    set @1 :Troupe.Set(Text);
    time @2 :Troupe.Time;
    count @3 :Troupe.BoxedUInt8;
    period @4 :Troupe.Duration = (seconds = 30);
    note @5 :Troupe.Optional(Text);
    unit @6 :Troupe.Optional(Text) = (some = "kg");
  }
  enum Shade {
    light @0;
    dark @1;
  }
  struct BoxedShade $Troupe.boxed { value @0 :Shade; }
}
