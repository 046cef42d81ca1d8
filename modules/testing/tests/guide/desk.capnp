# The example of watching in docs/guide/failure.md: when a worker ends, its jobs go to another one.
@0x87d2b45fea07276f;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Worker $Troupe.actor() {
  run @0 (job :Text) -> ();
}

interface Desk $Troupe.actor(state = "DeskState") {
  assign @0 (job :Text, to :Worker) -> ();
  follow @1 (node :Text) -> ();
  waiting @2 () -> (jobs :List(Text), nodesGone :UInt64) $Troupe.readOnly;
}

struct DeskState {
  assigned @0 :Troupe.Map(Text, Worker);  # By the name of the job.
  waiting @1 :List(Text);
  nodesGone @2 :UInt64;
}
