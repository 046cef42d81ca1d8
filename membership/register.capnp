# The messages between proposers and voters of the register, and the state that a voter keeps on
# disk.
#
# Rules: docs/protocol.md P2. Every voter can also be a proposer. Each request names the voter that
# must answer, by node name and id. A voter with the same node name but another id must not answer.
# Each value in these messages is a whole cluster map (a ClusterState in standard framing).
# Proposers and voters read only the header of a value.

@0xe1c7a3904d6b5f28;

using Cxx = import "/capnp/c++.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
using Cluster = import "/troupe/membership/cluster.capnp";
$Cxx.namespace("troupe::wire");

struct Ballot {
  # The number of a proposal. Ballots are ordered by round, then node, then nonce. Round 0 means
  # that there is no ballot.
  round @0 :UInt64;
  node @1 :Text;
  nonce @2 :Wire.Id128;        # Random id of the proposer's process.
}

struct VoterRequest {
  # Sent by a proposer to a voter. The request may get lost or arrive twice without harm. A voter
  # answers only if `to` is its own id.

  to @0 :Cluster.Voter;
  ballot @1 :Ballot;
  known @2 :UInt64;            # Version of the newest value that the proposer knows to be chosen. A
                               # voter that knows a newer chosen value answers `superseded` instead
                               # of voting.
  union {
    prepare @3 :Void;          # Asks the voter to promise this ballot. The voter agrees only if it
                               # has promised no equal or higher ballot.
    accept :group {            # Asks the voter to accept `value` and to promise the ballot `next`.
                               # The voter refuses if it has promised a higher ballot.
      next @4 :Ballot;
      value @5 :Data;
    }
    chosen @6 :Data;           # Tells the voter the value that was chosen at this ballot. Empty if
                               # it is the value that the voter itself accepted at this ballot.
                               # Voters do not answer this message.
  }
  generation @7 :UInt64;       # The register's generation. A voter of another generation does not
                               # answer, because its promises belong to another register.
}

struct VoterReply {
  # Sent by a voter to a proposer. If the voter has a disk, the promise or acceptance in the reply
  # is on disk before the reply is sent.

  from @0 :Cluster.Voter;
  ballot @1 :Ballot;           # The ballot of the request that the voter answers.
  union {
    promised :group {
      accepted @2 :Ballot;     # The ballot of `value`. Round 0: the voter has accepted no value.
      value @3 :Data;
    }
    accepted @4 :Void;
    rejected @5 :Ballot;       # The ballot that the voter has promised before. It is equal to or
                               # higher than the ballot of the request, so the voter refuses.
    superseded @6 :Data;       # A chosen value that is newer than the one that the proposer knows.
  }
}

struct AcceptorState {
  # The record "acceptor" of the data directory: the state of this node's voter.

  promised @0 :Ballot;
  accepted @1 :Ballot;
  value @2 :Data;              # The value accepted last. Empty if there is none.
  chosen @3 :Data;             # The newest value that the voter knows to be chosen. Empty if it
                               # knows none, or if this value equals `value`. In the second case,
                               # chosenIsValue is true.
  chosenIsValue @4 :Bool;
  voter @5 :Cluster.Voter;     # The id of the voter whose state this is. A voter with another id
                               # must not use this state.
  generation @6 :UInt64;       # The register's generation that this state belongs to. 0 if there is
                               # none.
}

struct CommandBatch {
  # Commands for the coordinator. If the coordinator does not answer, the sender tries the next
  # voter. Commands are idempotent, so it is harmless to send a command again.

  commands @0 :List(Item);

  struct Item {
    id @0 :UInt64;             # Chosen by the sending process. The reply has the same id.
    command @1 :Cluster.Command;  # If absent, a quorum only confirms the cluster map, in a round
                                  # that begins after this request.
  }
}

struct CommandReplies {
  # Answers to a CommandBatch. Sent after a quorum has accepted a value that shows these results.

  replies @0 :List(Item);

  struct Item {
    id @0 :UInt64;
    version @1 :UInt64;        # Version of the chosen map that shows the result. 0 if the result is
                               # not known: then ask again.
    code @2 :UInt16;           # An absl::StatusCode. 0 if the map of `version` shows the
                               # command's effect.
    message @3 :Text;
  }
}
