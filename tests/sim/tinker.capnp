# Tinker: a test actor whose method runs a function of the test.
@0xa4e1b7c2d9053f86;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Tinker $Troupe.actor(state = "TinkerState") {
  run @0 () -> ();
}
struct TinkerState {}
