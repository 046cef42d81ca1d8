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
