# The messages of a transaction to its participants, which are the actors that it calls
# (docs/protocol.md P6.15).
#
# These messages are calls with interface 0 (see "Calls" in call.capnp). Each struct below has the
# parameters or the results of one method of this interface. protocol/transaction_message.h has the
# numbers of the methods.

@0xd0b95a2c7e814f36;

using Cxx = import "/capnp/c++.capnp";
using Call = import "/troupe/actors/call.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
$Cxx.namespace("troupe::wire");

struct LockNote {
  # What a locked actor keeps in its savepoint, beside the id of the transaction and the turn.
  age @0 :Int64;
  limitMs @1 :UInt32;
  decider @2 :Call.ActorName;
  lineage @3 :UInt64;
  owner @4 :UInt64;   # See protocol/run_checks.h.
  takenMs @5 :Int64;  # By the wall clock, since 1970.
  callerShard @6 :UInt32;
  callerEpoch @7 :UInt64;
}

struct Grant {
  # A Grant identifies one transaction lock on an actor. No other lock on that actor ever has the
  # same grant. The grant consists of the lineage of the actor's shard (a number that rises when the
  # shard loses its state) and the number of the turn that took the lock. If `turn` is 0, there is
  # no lock.
  lineage @0 :UInt64;
  turn @1 :UInt64;
}

struct TransactedCall {
  # TransactedCall is a call that is part of a transaction, sent by the client or actor
  # that began the transaction. The receiver runs the call as a turn that may change the actor.
  # After that, the transaction keeps the actor locked until the actor learns the outcome.

  id @0 :Wire.Id128;     # Id of this run of the transaction.
  age @1 :Int64;         # Minus the number of nanoseconds from the start of the transaction to the
                         # start of this run. Of two transactions, the one with the lower number
                         # counts as older. If an actor is locked, an older transaction waits for
                         # the lock, and a younger one is refused.
  limitMs @2 :UInt32;    # How long the transaction may lock an actor. At most 45,000.
  decider @3 :Call.ActorName;  # The actor that decides about the commit: either the one whose method
                               # has begun the transaction, or the one that it has called first.
  grant @4 :Grant;       # Identifies the lock that the transaction already has on the receiver, if
                         # any. If this lock has ended, the receiver answers `gone`.
  interface @5 :UInt64;
  method @6 :UInt16;
  params @7 :Data;       # The parameters, as a whole Cap'n Proto message.
  isFirstCall @8 :Bool;  # The run has no lock yet, so this call may wait whatever its age. A node of
                         # 1.0.0-rc.1 ignores this, and the next two fields.
  callerShard @9 :UInt32;   # Where the method runs that has begun the transaction. Once that shard
  callerEpoch @10 :UInt64;  # has a later epoch, the run has ended. The epoch is 0 for a client.
}

struct TransactedAnswer {
  # A TransactedAnswer is the answer to a TransactedCall. It is kept like any answer, so that a
  # retried call gets the same answer.
  union {
    done :group {
      # `done` says that the turn has run. All in-sync replicas have the actor's new state, and also
      # its old state, in case the transaction does not commit.
      grant @0 :Grant;
      union {
        results @1 :Data;
        failure @2 :Wire.Failure;  # The method has thrown this error, and the turn has changed
                                   # nothing.
      }
    }
    conflict @3 :Text;   # An older transaction has locked the actor. The text names this
                         # transaction. The call did not run.
    gone @4 :Text;       # The lock that this call relies on has ended. The text names the actor.
                         # The call did not run.
  }
}

struct Participant {
  actor @0 :Call.ActorName;
  grant @1 :Grant;
}

struct CommitRequest {
  # Once all calls of the transaction are answered, it is sent to the decider. The transaction is
  # committed if the decider still has the lock with this id and grant, or has begun the run itself
  # and has not given it up. A single change of the decider then makes its tentative state final, if
  # it has any, and tells each other participant Finish.
  id @0 :Wire.Id128;
  grant @1 :Grant;
  others @2 :List(Participant);  # All participants except the decider. At most 64.
}

struct CommitReply {
  # A CommitReply is the answer to a CommitRequest. It is kept like any answer.
  committed @0 :Bool;
  trouble @1 :Text;      # Why the transaction was not committed.
}

struct LockName {
  # A LockName names a transaction lock. The parameters of the following methods are a LockName:
  #
  # Release is sent by the client or actor that began the transaction: this run is given
  # up, and its changes must be undone. The grant is not set. No results.
  #
  # Finish is a Tell() call of the decider: the transaction is committed. No results.
  #
  # Ask is told to the decider by a participant whose lock is overdue. If the run is
  # undecided, the receiver gives it up. It always tells Over back.
  #
  # Over: if the run were committed, Finish would have come first. So the lock is undone.
  id @0 :Wire.Id128;
  grant @1 :Grant;
}
