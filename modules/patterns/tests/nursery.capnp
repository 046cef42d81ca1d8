# An actor with children.
@0xb2a9f7df19a61980;

using Troupe = import "/troupe/actors/troupe.capnp";


interface Part $Troupe.actor() {
  add @0 (by :UInt64) -> (value :UInt64);
  # add() counts only in the memory of the child's object, so the count is lost with the object.
  fail @1 (text :Text) -> ();
  failAs @2 (type :UInt16) -> ();
  hang @3 () -> ();
  leave @4 () -> ();
  count @5 (key :Text) -> (value :UInt64);
  # count() adds one to the Counter actor with the key `key`.
  askSibling @6 (sibling :Part) -> (value :UInt64);
  askParent @7 (key :Text) -> ();
  failLater @8 () -> ();
  # failLater() starts a timer that throws.
  misuse @9 (what :Text) -> ();
}

interface Nursery $Troupe.actor(state = "NurseryState") {
  add @0 (child :Text, by :UInt64) -> (value :UInt64);
  fail @1 (child :Text, text :Text) -> ();
  failAs @2 (child :Text, type :UInt16) -> ();
  hang @3 (child :Text, ms :UInt64) -> ();
  leave @4 (child :Text) -> ();
  count @5 (child :Text, key :Text) -> (value :UInt64);
  askSibling @6 (child :Text, sibling :Text) -> (value :UInt64);
  askParent @7 (child :Text) -> ();
  failLater @8 (child :Text) -> ();
  stop @9 (child :Text) -> (was :Bool);
  start @10 (child :Text, restart :UInt16) -> ();
  tellChild @11 (child :Text) -> ();
  giveAway @12 (child :Text, to :Nursery) -> ();
  take @13 (part :Part) -> ();
  hangWhile @14 (child :Text, fails :Text) -> (said :Text);
  # hangWhile() calls one child that never answers, then has another child fail. Returns the error
  # of the first call.
  touch @15 () -> (object :UInt64);
  startMany @16 (count :UInt32) -> ();
  misuse @17 (child :Text, what :Text) -> ();
  callAsOther @18 (child :Text) -> ();
  addOften @19 (child :Text, times :UInt32) -> ();
}

struct NurseryState {
  touched @0 :UInt64;
}
