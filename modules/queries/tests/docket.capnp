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
