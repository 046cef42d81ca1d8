# A state with every kind of member, for the tests of StateEditor.
@0xb7e41a93c5d0f268;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("edits");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Depot $Troupe.actor(state = "DepotState") {
  edit @0 (seed :UInt64, fails :Bool) -> ();
  view @1 () -> (state :DepotState) $Troupe.readOnly;
}

struct DepotState {
  items @0 :List(Item);
  byName @1 :Troupe.Map(Text, Item);
  counts @2 :Troupe.Map(Troupe.BoxedInt32, Troupe.BoxedFloat64);
  names @3 :Troupe.Set(Text);
  table @4 :List(List(Text));
  shorts @5 :List(Int16);
  reals @6 :List(Float64);
  flags @7 :List(Bool);
  blob @8 :Data;
  peers @9 :List(Depot);
  voids @10 :List(Void);
  marks @11 :List(Mark);
  points @12 :List(Point);
  first @13 :Item;
}

struct Item {
  name @0 :Text = "none";
  small @1 :Int8 = -3;
  open @2 :Bool = true;
  weight @3 :Float32 = 1.5;
  size @4 :Size = large;
  seen @5 :Troupe.Optional(Troupe.Time);
  parts @6 :List(Item);
  union {
    nothing @7 :Void;
    text @8 :Text;
    data @9 :Data;
    number @10 :Int64 = -7;
    owner @11 :Depot;
    named @12 :Troupe.ActorRef;
    wait :group {
      span @13 :Troupe.Duration;
      times @14 :UInt16;
    }
  }
  enum Size { small @0; large @1; }
}

struct Mark {}
struct Point $Troupe.cppClass(name = "edits::Spot", header = "capnpc/spot.h") {
  x @0 :Int32;
  y @1 :Float64 = 2;
}

struct Label $Troupe.cppClass(name = "edits::Words", header = "capnpc/spot.h") { text @0 :Text; }
struct Labels { labels @0 :List(Label); }
