@0xe19f3b7d25c0a864;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Twice  # error:  times for `Twice`
    $Troupe.actor(state = "A") $Troupe.actor(state = "B") {
  get @0 () -> () $Troupe.readOnly $Troupe.readOnly;  # error: $Troupe.readOnly is given 2 times
}
struct A {}
struct B {}

interface Plain {
  get @0 () -> () $Troupe.readOnly;  # error: is no actor, nor does one extend it. Add $Troupe.actor
  slow @1 () -> () $Troupe.deadline(milliseconds = 5);  # error: $Troupe.deadline of `slow`: interface Plain
}

interface Times $Troupe.actor() {
  none @0 () -> () $Troupe.deadline(milliseconds = 0);  # error: zero; write $Troupe.deadline(milliseconds = 5000)
  long @1 () -> () $Troupe.deadline(milliseconds = 300001);  # error: 300001 ms; at most 300000 ms, 5 minutes, are possible
  most @2 () -> () $Troupe.deadline(milliseconds = 300000);
}

struct Chain { next @0 :Chain; }

interface Thrower $Troupe.actor() {
  go @0 () -> () $Troupe.throws(["Missing"]);  # error: , which is not a struct of the actor's file
  chain @1 () -> () $Troupe.throws(["Chain"]);  # error: , which is no plain value, because it holds itself other than in a list or a map
}
