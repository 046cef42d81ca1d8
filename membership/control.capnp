# The messages that nodes send each other on control links (the connections for membership), after
# both nodes have said hello. These messages have the kinds 16 to 47.
#
# The node that dialed a link sends requests and notices. The other node answers requests on the
# same link. Notices get no answer. A request with a `number` gets at most one answer, with the same
# number. The sender sets a deadline, because the answer may never come. The comment on each
# constant below names the struct of the message. Nodes skip messages of unknown kinds, so an older
# node just does not answer such messages. The messages inside `Carried` (kinds 20 to 23) are in
# register.capnp. Rules: docs/protocol.md P1, P2, P5.

@0xa6d40f83c5b71e29;

using Cxx = import "/capnp/c++.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
using Cluster = import "/troupe/membership/cluster.capnp";
$Cxx.namespace("troupe::wire::control");

const kindPushPull :UInt16 = 16;         # Request (struct Exchange)
const kindPushPullAnswer :UInt16 = 17;   # Answer (struct ExchangeAnswer)
const kindLinkProbe :UInt16 = 18;        # Request (struct LinkProbe)
const kindLinkProbeAnswer :UInt16 = 19;  # Answer (struct LinkProbeAnswer)
const kindVoterRequest :UInt16 = 20;     # Request (struct Carried with a VoterRequest)
const kindVoterReply :UInt16 = 21;       # Answer (struct Carried with a VoterReply)
const kindCommands :UInt16 = 22;         # Commands for a voter (struct Carried with a CommandBatch)
const kindCommandReplies :UInt16 = 23;   # Answer (struct Carried with CommandReplies)
const kindMapNews :UInt16 = 24;          # Notice (struct MapNews)
const kindMapPull :UInt16 = 25;          # Request (struct MapPull)
const kindMapAnswer :UInt16 = 26;        # Answer (struct MapAnswer)
const kindEvidence :UInt16 = 27;         # Notice (struct Evidence)
const kindFounding :UInt16 = 28;         # Request (struct Founding)
const kindFoundingAnswer :UInt16 = 29;   # Answer (struct FoundingAnswer)
const kindOperator :UInt16 = 30;         # Request from the command `troupe` (struct Operator)
const kindOperatorAnswer :UInt16 = 31;   # Answer (struct OperatorAnswer)
const kindSurvey :UInt16 = 32;           # Request (struct Survey)
const kindSurveyAnswer :UInt16 = 33;     # Answer (struct SurveyAnswer)

struct Carried {
  # Contains a complete message of another schema, in the standard framing of Cap'n Proto.
  bytes @0 :Data;
  passOn @1 :Bool;  # With commands: the sender hears nothing from the coordinator. A voter that
                    # yields to another proposer passes the commands on to it (P2.7).
}

struct Numbered {
  # All requests with a number, and their answers, begin with this field.
  number @0 :UInt64;
}

struct Exchange {
  # Starts an exchange of views. `view` is a PushPull (gossip.capnp) that says what the sender knows
  # about the members. The receiver merges this view into its own, and answers with its own view.
  number @0 :UInt64;
  view @1 :Data;
}

struct ExchangeAnswer {
  number @0 :UInt64;
  view @1 :Data;      # Empty if the exchange is refused.
  refused @2 :Text;   # Why the exchange is refused, for example because the sender is of another
                      # cluster.
}

struct LinkProbe {
  # Asks the process at the other end of the link for a sign of life. An open connection does not
  # prove that a process runs, because the kernel accepts connections even for a stopped process.
  # A probe and its answer are filled up to more than one packet (rpc/full_packet.h).
  number @0 :UInt64;
}

struct LinkProbeAnswer {
  number @0 :UInt64;
  nonce @1 :Wire.Id128;    # Random id of the answering process. The asking node checks that it has
                           # reached the right process.
  reachesAsker @2 :Bool;   # True if the answering node has itself dialed a link to the asking
                           # process. Then both directions work.
}

struct MapNews {
  # Announces a newly chosen cluster map. The node whose proposal was chosen sends the new map to
  # all other nodes at once. A receiver that has version `base` of the map applies the difference in
  # `bytes`. Any other receiver with an older map sends a MapPull.
  version @0 :UInt64;
  base @1 :UInt64;         # The version that the difference in `bytes` starts from. 0 if `bytes` is
                           # a whole map.
  bytes @2 :Data;
}

struct MapPull {
  number @0 :UInt64;
  have @1 :UInt64;         # The version of the sender's map. 0 if it has none.
}

struct MapAnswer {
  # The newest cluster map that the answering node knows, in the same form as in MapNews. `bytes` is
  # empty if the asking node has this map already.
  number @0 :UInt64;
  version @1 :UInt64;
  base @2 :UInt64;
  bytes @3 :Data;
}

struct Evidence {
  # Reports that another node, the subject, seems to have died. The sender sends the report to every
  # voter, because the subject may be the coordinator. Each voter weighs the reports of all nodes
  # (docs/protocol.md P5). The report itself does not name the sender: the hello on this link does.
  # Voters drop a report if `boot` is not the current boot number of the subject.
  subject @0 :Text;
  boot @1 :UInt64;
  kind @2 :Kind;

  enum Kind {
    lost @0;      # A link between the sender and the reported node has ended.
    refused @1;   # The reported node's port refused a new connection, and the sender has heard
                  # nothing from that node since.
    exited @2;    # Proof of death: the sender is on the same computer and saw the process of the
                  # reported node exit.
    vanished @3;  # The reported node's kernel has acknowledged nothing for two heartbeats.
    unlinked @4;  # Datagrams of the reported node arrive, but dials to it have failed for a second.
    cutOff @5;    # The same without datagrams, while gossip through other nodes finds it alive.
  }
}

struct Founding {
  # Sent between the nodes that create a cluster together. One of these nodes, the founder, leads.
  # membership/service/founding.h says who may send what.
  number @0 :UInt64;
  expect @1 :UInt32;       # The sender's flag --expect. Only nodes with the same --expect create a
                           # cluster together.
  union {
    invite @2 :Void;       # Asks whether the receiver can take part in creating a cluster. The
                           # receiver answers `candidate`, `refused` or `chosen`.
    offer @3 :Data;        # The founding value: the first cluster map, with all nodes that create
                           # the cluster. A receiver that accepts the founding value stores it on
                           # disk. From then on the receiver takes part in no other founding, until
                           # the founder withdraws the value or a listed node says that it will
                           # never accept the value.
    ask @4 :Wire.Id128;    # Asks what became of the proposal to create the cluster with this id.
                           # The receiver answers `accepted`, `chosen`, or, if it will never accept
                           # the proposal, `refused`.
    withdraw @5 :Wire.Id128;  # Sent only by the node that proposed to create the cluster with
                              # this id. Says that this cluster will never exist.
    unfit @6 :Text;        # Sent by the founder to a candidate whose actor types do not fit those
                           # of the other nodes. Gives the reason. The candidate's process then
                           # ends.
  }
}

struct FoundingAnswer {
  number @0 :UInt64;
  union {
    candidate @1 :Cluster.Node;  # Describes the answering node. boot, generation and state are
                                 # unused.
    accepted @2 :Void;
    refused @3 :Text;
    chosen @4 :Data;             # The cluster map, if the answering node is in a cluster already.
  }
  types @5 :List(Cluster.HostedType);  # Set with `candidate`: the actor types that the answering
                                       # node hosts.
}

struct Operator {
  # A request that only an operator may decide on. Any node accepts such a request, and answers when
  # the request is done or refused. A request that was carried out before is refused and changes
  # nothing.
  number @0 :UInt64;
  shards @1 :List(UInt32);   # The shards to recover or to declare lost. With recoverShards, an
                             # empty list means all LOST shards.
  union {
    recoverShards @2 :Void;  # Starts shards again that have lost all their copies (LOST). Their
                             # actors begin without state.
    declareLost @3 :Void;    # Gives up all copies of shards that have no primary. The shards become
                             # LOST.
    newGeneration @4 :Void;  # Says that a majority of the voters is lost for good. The receiver
                             # creates the next generation of the register from what the surviving
                             # nodes know.
    end @5 :Void;            # Tells the receiver to end, as SIGTERM does.
  }
}

struct OperatorAnswer {
  number @0 :UInt64;
  code @1 :UInt16;           # An absl::StatusCode. 0 if the request is done.
  message @2 :Text;
  shards @3 :List(UInt32);   # The shards that were recovered or declared lost. With newGeneration,
                             # the shards that are now LOST.
  version @4 :UInt64;        # The version of the cluster map that shows the result.
  generation @5 :UInt64;
}

struct Survey {
  # Sent by a node that tries to recover the register, as a new generation, after most voters were
  # lost. The node asks all members that seem alive. A node that has agreed to take part refuses
  # the surveys of other nodes for a while.
  number @0 :UInt64;
  generation @1 :UInt64;     # The generation of the register that the node wants to create.
}

struct SurveyAnswer {
  number @0 :UInt64;
  refused @1 :Text;          # Why the answering node refuses to take part in the recovery. Empty if
                             # it takes part.
  nonce @2 :Wire.Id128;      # Random id of the answering process.
  map @3 :Data;              # The newest cluster map of the answering node. Empty if it has none.
  acceptor @4 :Data;         # The AcceptorState of the answering node, see register.capnp.
  tried @5 :UInt64;          # The highest generation that any node is known to have tried to
                             # create. 0 if no try is known.
  storage @6 :Wire.Id128;    # Id of the answering node's data directory. Zero if it has none, or if
                             # its program is older.
  copyOf @7 :Wire.Id128;     # If the data directory is a copy, the storage id of the original. Else
                             # zero.
  nonces @8 :List(Wire.Id128);  # If the data directory is a copy, the nonces of the processes that
                                # have used it (Identity.nonces).
}

# ---- Records in the data directory.

struct Identity {
  # The record "identity": says which node the data directory belongs to.
  storage @0 :Wire.Id128;
  node @1 :Text;
  nonces @2 :List(Wire.Id128);  # Nonces of all processes that may have registered with this storage
                                # id, the oldest first.
  birth @3 :UInt64;             # When the data directory was created (runtime/data_directory.h). If
                                # the directory that holds this record was created at another time,
                                # it is a copy. 0 if the time is not known.
  copyOf @4 :Wire.Id128;        # If the directory is a copy: the storage id of the original, until
                                # a process on the copy is registered. Else zero.
}
