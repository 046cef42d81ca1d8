@0xb4e7a1c95d3f2086;
using Troupe = import "/troupe/actors/troupe.capnp";

struct Point { x @0 :Int32; }

struct Keys {
  points @0 :Troupe.Set(Point);  # error: `points` uses a Troupe.Set whose keys have no order: a key is a Text, Data, Time, Duration or actor, or a boxed integer, Bool or enum
  reals @1 :List(Troupe.Map(Troupe.BoxedFloat64, Text));  # error: `reals` uses a Troupe.Map whose keys have no order
  inner @2 :Troupe.Map(Text, Troupe.Set(List(Text)));  # error: `inner` uses a Troupe.Set whose keys have no order
  bare @3 :Troupe.Map;  # error: `bare` uses Troupe.Map without types: write, for example, Troupe.Map(Text, Text)
  twice @4 :Troupe.Optional(Troupe.Optional(Text));  # error: uses an Optional of an Optional, which JSON cannot show: use a union
}

struct Pair $Troupe.boxed { value @0 :UInt8; more @1 :UInt8; }  # error: Pair is $Troupe.boxed, so it must have only the field `value`, a number, Bool or enum without a default
struct Word $Troupe.boxed { value @0 :Text; }  # error: Word is $Troupe.boxed, so it must have only
struct Box $Troupe.boxed { value @0 :UInt8; }
struct Own $Troupe.cppClass(name = "Own") {}  # error: $Troupe.cppClass of Own needs a name and a header

interface Boxed $Troupe.actor(state = "Box") {}  # error: the state Box is $Troupe.boxed; a state cannot be

interface Methods $Troupe.actor() {
  count @0 (count :UInt32 $Troupe.reader) -> ();  # error: `count` has $Troupe.reader, which is only for texts, data, lists and structs
  find @1 () -> (found :Troupe.Set(Point));  # error: `found` uses a Troupe.Set whose keys have no order
  whole @2 Troupe.Set(Point) -> ();  # error: a struct of `whole` uses a Troupe.Set whose keys have no order
}
