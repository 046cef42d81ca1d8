@0xb41c6e2d97a5f083;
using Troupe = import "/troupe/actors/troupe.capnp";

interface A $Troupe.actor(state = "Misspelt") {}
struct Misspelt $Troupe.index(by = "cty") { city @0 :Text; }  # error: names `cty`, which is not one of its own fields
interface B $Troupe.actor(state = "Listed") {}
struct Listed $Troupe.index(by = "tags") { tags @0 :List(Text); }  # error: names `tags`, expected a number
interface C $Troupe.actor(state = "Either") {}
struct Either $Troupe.index(by = "a") { union { a @0 :Text; b @1 :Text; } }  # error: belongs to a union
interface D $Troupe.actor(state = "Hidden") {}
struct Hidden $Troupe.index(order = "pin") { pin @0 :Text $Troupe.secret; }  # error: would reveal its values
interface E $Troupe.actor(state = "Empty") {}
struct Empty $Troupe.index(name = "all") { a @0 :Text; }  # error: needs `by`, `order`, or both
interface F $Troupe.actor(state = "Twice") {}
struct Twice $Troupe.index(by = "a") $Troupe.index(by = "a", order = "b") {  # error: declares two indexes byA
  a @0 :Text;
  b @1 :Text;
}
