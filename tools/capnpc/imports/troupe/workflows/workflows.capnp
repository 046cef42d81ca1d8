# The methods by which clients look at the workflows of an actor, and end them.
#
# The generator lets each interface with a $Troupe.workflow extend HasWorkflows, and troupe
# implements these methods. So programs in any language, `troupe call` and permissions treat them
# like the actor's own.

@0xe5c1b7a94d3f6082;

using Cxx = import "/capnp/c++.capnp";
using Troupe = import "/troupe/actors/troupe.capnp";
$Cxx.namespace("troupe::schema");

interface HasWorkflows {
  listWorkflows @0 (after :Text = "", limit :UInt16 = 100, status :Text = "", id :Text = "")
      -> (workflows :List(WorkflowInfo)) $Troupe.readOnly;
  # In the order of their ids, and at most 1000. `after` is the last id of the page before. A
  # `status`, such as "stuck", or an `id` leaves out the others. The status "failing" stands for
  # the running workflows that have this flag.

  describeWorkflow @1 (id :Text, from :UInt32 = 0, limit :UInt16 = 1000)
      -> (workflow :WorkflowInfo, steps :List(WorkflowStep), signals :List(WorkflowSignal),
          arguments :Text, result :Text) $Troupe.readOnly;
  # At most 1000 steps, beginning with the number `from`, and the last 1000 signals. `result` is
  # empty unless the workflow has completed. Once its history is no longer kept, it has neither
  # arguments, steps nor signals.
  #
  # All values are texts for people: JSON without secrets, which ends with "…" if it was cut.

  cancelWorkflow @2 (id :Text, terminate :Bool = false) -> ();
  # Makes the workflow's present wait and all later ones throw, so that it compensates. Fails if it
  # has already completed or failed. With `terminate`, it ends at once, and neither its code nor its
  # compensations run.

  compensateWorkflow @3 (id :Text) -> ();
  # For a workflow that cannot go on: runs its recorded compensations without asking its function.
  # Calls that have been open for over a minute are given up, and count as possibly done.

  retryStuckWorkflow @4 (id :Text) -> (wasStuck :Bool);
  # Tries a workflow that is stuck or failing again now, instead of after its pause. Leaves any
  # other alone, and then answers false.

  failStuckWorkflow @5 (id :Text) -> (wasStuck :Bool);
  # Does what compensateWorkflow does, but only to a workflow that is stuck.
}

struct WorkflowStart @0xb7d41c92e5a8f360 {
  # The answer to the start of a workflow.

  started @0 :Bool;  # False if the id was taken, so that this call has done nothing.
  run @1 :Text;      # Names the run that has the id now.
  ended @2 :Bool;    # That run has ended, so the id can be started again.
}

struct WorkflowInfo {
  id @0 :Text;
  method @1 :Text;
  status @2 :Status;
  detail @3 :Text;  # What it waits for, or its error.
  started @4 :Troupe.Time;
  ended @5 :Troupe.Optional(Troupe.Time);
  due @6 :Troupe.Optional(Troupe.Time);  # When a sleep, a limit or a retry wakes it next.
  onlySignals @7 :Bool;                  # Nothing but a signal can wake it.
  cancelRequested @8 :Bool;
  compensating @9 :Bool;  # Its function has failed or was cancelled, and it has not ended yet.
  steps @10 :UInt32;      # The length of its history.
  generation @11 :UInt32;           # How many times it has continued as its successor.
  unreadSignals @12 :UInt32;        # Signals that it has accepted, and has ended without.
  failedCompensations @13 :UInt32;  # Each of these is also a dead letter.
  build @14 :Text;                  # Of the program that has begun this generation.
  run @15 :Text;                    # As in the answer to its start.
  ending @16 :Bool;                 # It has not ended yet, but refuses signals.
  markers @17 :List(Marker);        # The answers that it has got from Patched().
  failing @18 :Bool;                # A request or an Offload() keeps failing, and is retried.

  struct Marker {
    name @0 :Text;
    answer @1 :Bool;
  }

  enum Status {
    running @0;
    stuck @1;  # It cannot go on, and is tried again from time to time.
    completed @2;
    failed @3;
    cancelled @4;
    ending @5;  # Only from StatusOfWorkflow() in C++. A WorkflowInfo has the field `ending`.
  }
}

struct WorkflowStep {
  number @0 :UInt32;  # From 0 on.
  kind @1 :Kind;
  name @2 :Text;
  began @3 :Troupe.Time;
  ended @4 :Troupe.Optional(Troupe.Time);
  outcome @5 :Outcome;
  due @6 :Troupe.Optional(Troupe.Time);  # Of an open step: its limit, or its next attempt.
  failedAttempts @7 :UInt32;
  error @8 :Text;        # With which it has failed, or its last attempt has.
  compensates @9 :Bool;  # It is part of a compensation.
  actor @10 :Text;       # If it concerns another workflow: that one's actor, such as "Invoice/7",
  workflow @11 :Text;    # and its id.
  request @12 :Text;     # Of a request: its method, path and query, such as "POST /charges".
  arguments @13 :Text;   # Of a call or a compensation, or the body of a request.
  status @14 :UInt16;    # Of the last answer to a request, or 0.
  answer @15 :Text;      # The body of that answer, the step's result, or the signal that it has read.

  enum Kind {
    step @0;  # Workflow::Step(), Now() or Random().
    call @1;
    sleep @2;
    receive @3;
    effect @4;       # A request or an Offload().
    result @5;       # It awaits the result of a workflow.
    cancelChild @6;  # It cancels a child, and awaits its end.
    note @7;         # It notes a compensation.
    withdraw @8;
    commit @9;
    end @10;  # The function has failed, or a compensation has ended.
  }

  enum Outcome {
    open @0;
    done @1;
    failed @2;
    timedOut @3;
    dropped @4;  # The workflow has stopped waiting for it.
    refused @5;  # A request was answered with a status from 400 on, which the workflow has got.
  }
}

struct WorkflowSignal {
  name @0 :Text;  # Empty for a cancellation.
  arrived @1 :Troupe.Time;
  read @2 :Bool;
  value @3 :Text;  # Its parameters.
}
