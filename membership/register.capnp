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
using Codec = import "/troupe/rpc/codec.capnp";
$Cxx.namespace("troupe::wire");
$Codec.include("troupe/membership/cluster.codec.h");
$Codec.include("troupe/membership/register/register_codec.h");
$Codec.textMax("kTextBytesMax");

struct Ballot $Codec.type("Ballot") {
  # The number of a proposal. Ballots are ordered by round, then node, then nonce. Round 0 means
  # that there is no ballot.
  round @0 :UInt64;
  node @1 :Text;
  nonce @2 :Wire.Id128;        # Random id of the proposer's process.
}

struct VoterRequest $Codec.type("AddressedRequest") {
  # Sent by a proposer to a voter. The request may get lost or arrive twice without harm. A voter
  # answers only if `to` is its own id.

  to @0 :Cluster.Voter;
  generation @1 :UInt64;       # The register's generation. A voter of another generation does not
                               # answer, because its promises belong to another register.
  request :union {
    # `known` is the version of the newest value that the proposer knows to be chosen. A voter that
    # knows a newer chosen value answers `superseded` instead of voting.

    prepare :group {           # Asks the voter to promise this ballot. The voter agrees only if it
                               # has promised no equal or higher ballot.
      ballot @2 :Ballot $Codec.check("CheckProposal");
      known @3 :UInt64;
    }
    accept :group {            # Asks the voter to accept `value` and to promise the ballot `next`.
                               # The voter refuses if it has promised a higher ballot.
      ballot @4 :Ballot $Codec.check("CheckProposal");
      next @5 :Ballot $Codec.check("CheckRound");
      value @6 :Data $Codec.max("kValueBytesMax") $Codec.check("CheckPresent");
      known @7 :UInt64;
    }
    chosen :group {            # Tells the voter the value that was chosen. Voters do not answer.
      ballot @8 :Ballot $Codec.check("CheckProposal");
      value @9 :Data $Codec.max("kValueBytesMax");
      # Empty if it is the value that the voter itself accepted at this ballot.
    }
  }
  history @10 :Cluster.MapHistory;
  # Of the proposer's cluster map. A voter whose own map has forked from it does not answer.
}

struct VoterReply $Codec.type("AddressedReply") {
  # Sent by a voter to a proposer. If the voter has a disk, the promise or acceptance in the reply
  # is on disk before the reply is sent.

  from @0 :Cluster.Voter;
  reply :union {
    # `ballot` is the ballot of the request that the voter answers.

    promised :group $Codec.check("CheckAccepted") {
      ballot @1 :Ballot $Codec.check("CheckRound");
      accepted @2 :Ballot $Codec.check("CheckRound");  # The ballot of `value`. Round 0: no value.
      value @3 :Data $Codec.max("kValueBytesMax");
    }
    accepted :group {
      ballot @4 :Ballot $Codec.check("CheckRound");
    }
    rejected :group {          # The voter has promised an equal or higher ballot before.
      ballot @5 :Ballot $Codec.check("CheckRound");
      promised @6 :Ballot $Codec.check("CheckRound");
    }
    superseded :group {        # A newer value is chosen than the one that the proposer knows.
      ballot @7 :Ballot $Codec.check("CheckRound");
      chosen @8 :Data $Codec.max("kValueBytesMax") $Codec.check("CheckPresent");
    }
  }
}

struct AcceptorState $Codec.type("StoredAcceptor") {
  # The record "acceptor" of the data directory: the state of this node's voter.
  # Its ballots may have any round, because a voter must be able to read whatever it has stored.

  state :group $Codec.check("CheckAccepted") {
    promised @0 :Ballot;
    accepted @1 :Ballot;
    value @2 :Data $Codec.max("kValueBytesMax");   # The value accepted last, or empty.
    chosen @3 :Data $Codec.max("kValueBytesMax");  # The newest value known to be chosen, or empty.
    generation @6 :UInt64;     # The register's generation that this state belongs to, or 0.
  }
  chosenIsValue @4 :Bool $Codec.byHand;  # If true, `chosen` equals `value`, and is left out.
  voter @5 :Cluster.Voter;     # The id of the voter whose state this is. A voter with another id
                               # must not use this state.
}

struct CommandBatch {
  # Commands for the coordinator. If the coordinator does not answer, the sender tries the next
  # voter. Commands are idempotent, so it is harmless to send a command again.

  commands @0 :List(Item);

  struct Item $Codec.type("CommandItem") {
    id @0 :UInt64;             # Chosen by the sending process. The reply has the same id.
    command @1 :Cluster.Command $Codec.optional;
    # If absent, a quorum only confirms the cluster map, in a round that begins after this request.
  }
}

struct CommandReplies $Codec.type("CommandReplies") {
  # Answers to a CommandBatch. Sent after a quorum has accepted a value that shows these results.

  replies @0 :List(Item) $Codec.max("kCommandsMax");

  struct Item $Codec.type("CommandAnswer") {
    id @0 :UInt64;
    version @1 :UInt64;        # Version of the chosen map that shows the result. 0 if the result is
                               # not known: then ask again.
    status @2 :Codec.Status;   # Success if the map of `version` shows the command's effect.
  }
}
