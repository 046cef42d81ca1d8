# An actor with maps, sets, optionals, times, unions and recursive structs.
@0xe5d19b37a2c4f860;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("twins");
using Troupe = import "/troupe/actors/troupe.capnp";
using Troupe.Map;
using Troupe.Set;
using Troupe.Optional;

enum Mode { off @0; eco @1; }
struct BoxedMode $Troupe.boxed { value @0 :Mode; }
struct Place { name @0 :Text = "home"; }
struct Empty {}

interface Twin $Troupe.actor(state = "TwinState") {
  swap @0 (state :TwinState) -> (before :TwinState);
  tag @1 (add :List(Text)) -> (all :List(Text));
  invert @2 Map(Text, Troupe.BoxedInt32) -> Map(Troupe.BoxedInt32, Text);
  wait @3 (period :Troupe.Duration = (seconds = 30), times :Optional(Troupe.BoxedUInt32),
           other :Optional(Twin)) -> (total :Optional(Troupe.Duration), other :Optional(Twin));
  measure @4 (bytes :Data $Troupe.reader) -> (size :UInt64);
}

struct TwinState {
  reported @0 :Map(Text, Troupe.BoxedFloat64);
  tags @1 :Set(Text);
  lastSeen @2 :Optional(Troupe.Time);
  period @3 :Troupe.Duration = (seconds = 30);
  place @4 :Optional(Place);
  mode @5 :Optional(BoxedMode);
  enabled @6 :Optional(Troupe.BoxedBool);
  note @7 :Optional(Text);
  peers @8 :Map(Twin, Set(BoxedMode));
  history @9 :List(Map(Troupe.Time, List(UInt8)));
  owners @10 :Map(Data, Twin);
  ports @11 :List(UInt16) = [80, 443];
  anybody @12 :List(Capability);
  named @13 :Troupe.ActorRef;
  request @14 :Troupe.HttpRequest;
  since @15 :Troupe.Time;
}

struct Lists {
  places @0 :List(Place);
  voids @1 :List(Void);
  empties @2 :List(Empty);
  states @3 :List(TwinState);
}

struct Payment {
  note @0 :Text;
  union {
    none @1 :Void;
    card @2 :Text;
    voucher @3 :Text;
    cash :group { cents @4 :UInt32 = 5; }
  }
}
struct NewerPayment {
  note @0 :Text;
  union { none @1 :Void; card @2 :Text; voucher @3 :Text; cash @4 :UInt32; gift @5 :Void; }
}

struct Folder { files @0 :List(File); folders @1 :Map(Text, Folder); }
struct File { archive @0 :Optional(Folder); }
struct Comment { text @0 :Text; replies @1 :List(Comment); }
