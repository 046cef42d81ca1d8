# An actor with workflows extends HasWorkflows. troupe implements these methods, so programs in any
# language, `troupe call` and permissions treat them like the actor's own.

@0xe5c1b7a94d3f6082;

using Cxx = import "/capnp/c++.capnp";
using Troupe = import "/troupe/actors/troupe.capnp";
$Cxx.namespace("troupe::schema");

interface HasWorkflows {
  listWorkflows @0 (after :Text = "", limit :UInt16 = 100) -> (workflows :List(WorkflowInfo))
      $Troupe.readOnly;
  # In the order of their ids, and at most 1000. `after` is the last id of the page before.

  describeWorkflow @1 (id :Text) -> (workflow :WorkflowInfo, steps :List(Text)) $Troupe.readOnly;
  # A workflow that has completed keeps no steps.

  cancelWorkflow @2 (id :Text, terminate :Bool = false) -> ();
  # The workflow's present wait, or its next wait or call, fails. With `terminate`, it ends at once,
  # and neither its code nor its compensations run.
}

struct WorkflowInfo {
  id @0 :Text;
  method @1 :Text;
  status @2 :Status;
  detail @3 :Text;   # What it waits for, or its error.
  started @4 :Text;  # As in RFC 3339.

  enum Status {
    running @0;
    stuck @1;  # It cannot go on, and is tried again from time to time.
    completed @2;
    failed @3;
    cancelled @4;
  }
}
