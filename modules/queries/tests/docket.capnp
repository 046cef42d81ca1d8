# Docket: a test actor whose state has fields of all kinds.
@0xc59d2e7a41b0f368;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Docket $Troupe.actor(state = "DocketState") {
  place @0 (total :Int64, noteBytes :UInt32) -> ();
  fill @1 (entries :UInt32) -> (size :UInt64);  # Adds entries to its StateMap.
  remind @2 (afterSeconds :UInt32) -> ();
  hang @3 (counter :Text) -> ();  # Adds one to the Counter, and then never ends.
  total @4 () -> (total :Int64) $Troupe.readOnly;
}

struct DocketState {
  total @0 :Int64;
  note @1 :Text;
  status @2 :Status;
  paid @3 :Bool;
  weight @4 :Float32;
  tags @5 :List(Text);
  buyer :group {
    name @6 :Text;
    number @7 :UInt64;
  }
  delivery :union {
    pickup @8 :Void;
    days @9 :UInt8;
  }
  next @10 :Docket;

  enum Status {
    waiting @0;
    approved @1;
  }
}

struct Gauges {  # A state for the tests of conditions.
  readings @0 :Troupe.Map(Text, Troupe.BoxedFloat64);
  dockets @1 :Troupe.Map(Troupe.BoxedUInt32, DocketState);
  rooms @2 :Troupe.Set(Text);
  battery @3 :Troupe.Optional(Troupe.BoxedUInt8);
  note @4 :Troupe.Optional(Text);
  last @5 :Troupe.Optional(DocketState);
  seen @6 :Troupe.Time;
  period @7 :Troupe.Duration = (seconds = 90);
}

const someGauges :Gauges = (
  readings = (entries = [(key = "heat", value = (value = 21.5)), (key = "a.b c", value = ()),
                         (key = "size", value = (value = 7))]),
  dockets = (entries = [(key = (value = 17), value = (total = 5))]),
  rooms = (entries = [(key = "hall")]),
  battery = (some = (value = 0)),
  note = (some = "null"),
  seen = (seconds = 1896091200, nanoseconds = 1));

# Errand: a test actor with indexes.
interface Errand $Troupe.actor(state = "ErrandState") {
  set @0 (shop :Text, open :Bool, at :Int64) -> ();
  log @1 (count :UInt32) -> ();  # Adds entries to its StateMap, and sets a reminder.
  sign @2 () -> (name :Text);    # Returns the name of its caller.
  get @3 () -> (state :ErrandState) $Troupe.readOnly;
  ofShop @4 (shop :Text) -> (keys :List(Text)) $Troupe.readOnly;
}

struct ErrandState $Troupe.index(by = "shop, open", order = "at") $Troupe.index(by = "shop")
    $Troupe.index(order = "weight") {
  shop @0 :Text;
  open @1 :Bool;
  at @2 :Int64;
  weight @3 :Float64;  # A quarter of `at`.
  pin @4 :Text $Troupe.secret;
  tips @5 :Troupe.Map(Text, Troupe.BoxedInt64);
}

struct FormerErrandState {  # Of a program that has no indexes.
  shop @0 :Text;
  open @1 :Bool;
  at @2 :Int64;
  weight @3 :Float64;
  pin @4 :Text $Troupe.secret;
  tips @5 :Troupe.Map(Text, Troupe.BoxedInt64);
}
