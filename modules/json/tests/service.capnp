@0xc3f1a9d27e5b8046;
using Troupe = import "/troupe/actors/troupe.capnp";

struct Intent $Troupe.snakeCase {
  id @0 :Text;
  amountReceived @1 :UInt64;
  stage @2 :Stage;
  kind @3 :Text $Troupe.jsonName("@type");
  returnURL @4 :Troupe.Optional(Text);

  remark @5 :Troupe.Optional(Text) $Troupe.renamed("shortNote");

  enum Stage {
    requiresAction @0;
    succeeded @1;
  }
}

struct Stamped {
  at @0 :Troupe.Time;
}

struct Paused {
  pause @0 :Troupe.Duration;
}

struct Counts {
  byName @0 :Troupe.Map(Text, Troupe.BoxedInt8);
}

struct Tuned {
  on @0 :Bool = true;
  level @1 :Int16 = -3;
  ratio @2 :Float32 = 1.5;
  label @3 :Text = "none";
  steps @4 :List(Int8) = [1, -2];
}

struct Moved {
  place @0 :Text $Troupe.renamed("town, city");
}
