# The messages with which an operator deals with runs that cannot go on, and with dead letters
# (docs/guarantee.md). Method 31 of interface 0 (see "Calls" in call.capnp) asks one shard. Only
# operators may ask.

@0xe1b7c02f8d5a4936;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire");

struct RepairRequest {
  subject @0 :Subject;
  action @1 :Action;
  which @2 :Text;  # An id, an actor's name as in the answer, or the beginning of names and "*".
  failedBefore @3 :Int64;  # If not 0, `now` of the first answer. Later dead letters are left alone.

  enum Subject {
    runs @0;  # Those that are paused, or have been running for more than a second.
    deadLetters @1;
    # Records that are damaged on all replicas (P3.31), as one entry, whose `waitsFor` names nodes
    # that are down. `accept` gives them up unless there are such nodes, and `end` in any case.
    # `which` is empty, so that an older node, which takes this for dead letters, finds none.
    losses @2;
  }
  enum Action {
    list @0;
    show @1;    # Lists them with their parameters.
    retry @2;   # Replays a paused run, or tells a dead letter again.
    accept @3;  # Replays a paused run, in which the recorded effects stand for those that differ.
    end @4;     # Ends a run, or discards a dead letter. A run that is not paused needs its id.
  }
}

struct RepairAnswer {
  entries @0 :List(Entry);  # The first of those that the action was applied to.
  count @1 :UInt64;         # All of them.
  skipped @2 :UInt64;       # Those that `which` names, but to which the action does not apply.
  isPartial @3 :Bool;       # The shard has done as much as one request may. Ask again.
  now @4 :Int64;            # The wall clock of the node, in milliseconds since 1970.

  struct Entry {
    id @0 :Text;
    actor @1 :Text;
    what @2 :Text;          # Such as "Account.pay on Account/ann".
    since @3 :Int64;        # When the run began on this node, or when the letter failed. As `now`.
    trouble @4 :Text;       # Why the run is paused, or the error of the letter.
    waitsFor @5 :Text;
    effects @6 :List(Text);
    caller @7 :Text;        # Of a dead letter.
    type @8 :UInt64;        # Of the actor.
    interface @9 :UInt64;
    method @10 :UInt16;
    params @11 :Data;       # A whole Cap'n Proto message. Empty unless shown, or if it has no room.
  }
}
