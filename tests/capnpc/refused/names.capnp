@0x9b5ed7f10a36c28f;
using Troupe = import "/troupe/actors/troupe.capnp";
using Cxx = import "/capnp/c++.capnp";

interface Taken $Troupe.actor() {
  two @0 (userId :Text, userID :Text) -> ();  # error: would both be `user_id`
  fill @1 (all :List(Text) $Troupe.reader) -> ();
  fillWith @2 () -> ();  # error: method `fillWith` would be generated as FillWith(), which method `fill` is too
}

interface A $Troupe.actor() { close @0 () -> (); }
interface B extends(A) $Troupe.actor() {
  close @0 () -> ();  # error: Close(), which method `close` is too
}
