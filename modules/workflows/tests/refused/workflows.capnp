# Workflows and signals that the generator must refuse (tests/capnpc/check.sh).
@0xb83a5d1e6c92f047;
using Troupe = import "/troupe/actors/troupe.capnp";

struct Kept {}

interface Flows $Troupe.actor(state = "Kept") {
  nameless @0 (name :Text) -> () $Troupe.workflow;  # error: ` needs `id :Text` as its first parameter
  answers @1 (id :Text) -> (sum :UInt8) $Troupe.signal;  # error: is answered at once, so it cannot have results
  reads @2 (id :Text) -> () $Troupe.workflow $Troupe.readOnly;  # error: can have no other annotation of troupe
}
interface Deaf $Troupe.actor(state = "Kept") {  # error: has signals or extends HasWorkflows, but has no workflow
  decide @0 (id :Text) -> () $Troupe.signal;
}
interface Forgetful $Troupe.actor() {
  flow @0 (id :Text) -> () $Troupe.workflow;  # error: needs an actor with a state
}
