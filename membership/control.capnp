# The messages on control links (the connections for membership), which follow the hello.
#
# The side that dialed calls the other side by Cap'n Proto RPC (rpc/link_rpc.h), always with a
# deadline. A node gets the interface Peer, and a client gets Operator. A node also sends two
# notices, which have no answer and are plain frames. Rules: docs/protocol.md P1, P2, P5.

@0xa6d40f83c5b71e29;

using Cxx = import "/capnp/c++.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
using Cluster = import "/troupe/membership/cluster.capnp";
using import "/troupe/membership/evidence.capnp".Evidence;
using Register = import "/troupe/membership/register.capnp";
using Codec = import "/troupe/rpc/codec.capnp";
$Cxx.namespace("troupe::wire::control");
$Codec.include("troupe/membership/cluster.codec.h");
$Codec.include("troupe/membership/register/recovery.h");
$Codec.include("troupe/membership/service/operator_call.h");
$Codec.include("troupe/membership/service/clock_keeper.h");
$Codec.include("troupe/membership/joining/join_requester.h");
$Codec.textMax("kTextBytesMax");

const kindMapNews :UInt16 = 24;   # The frame's header is a MapNews.
const kindEvidence :UInt16 = 27;  # The frame's header is an EvidenceReport.

interface Peer {
  # Each `padding` makes its message longer than one packet, so that the call fails on a network
  # that loses full packets, as with a wrong MTU (rpc/full_packet.h).

  exchange @0 (view :Data) -> ExchangeAnswer;
  # `view` is a PushPull (gossip.capnp) that says what the caller knows about the members. The
  # callee merges this view into its own, and answers with its own view.

  probe @1 (padding :Data) -> ProbeAnswer;
  # Asks for a sign of life. An open connection does not prove that a process runs, because the
  # kernel accepts connections even for a stopped process.

  vote @2 Register.VoterRequest -> (reply :Register.VoterReply);
  # `reply` is null where register.capnp says that the voter does not answer.

  submit @3 (batch :Register.CommandBatch, passOn :Bool, padding :Data) -> Register.CommandReplies;
  # Asks a voter to propose commands, and returns when all are decided or refused. If an earlier
  # call on this link still waits for a command with the same id, only that call gets its answer.
  #
  # `passOn` says that the caller hears nothing from the coordinator. A voter that yields to another
  # proposer then passes the commands on to that proposer (P2.7).
  #
  # The voter checks a Join that comes from the joining process itself. Any other Join comes from a
  # voter that has checked it already.

  pullMap @4 (have :UInt64) -> MapNews;
  # `have` is the version of the caller's cluster map, or 0. The answer has no bytes if no map
  # is newer.

  found @5 Founding -> FoundingAnswer;
  # One step in the creation of a cluster.

  survey @6 (generation :UInt64) -> SurveyAnswer;
  # The caller wants to recover the register as this new generation, after most voters were lost.
  # It asks all members that seem alive. A node that has agreed to take part refuses the surveys of
  # other nodes for a while.

  clock @7 () -> ClockAnswer;
  # Asks what time it is. From the answers, the caller finds the cluster's time (P9).

  standing @8 Cluster.MapStanding -> Cluster.MapStanding;
  # Lets both nodes find out whether their cluster maps have forked, and which one wins (P2.16).
}

interface Operator {
  # The requests that only an operator may make. Any node takes them, and answers when the request
  # is done or refused. A request that was carried out before changes nothing.

  recoverShards @0 (shards :List(UInt32)) -> OperatorAnswer;
  # Starts shards again that have lost all their replicas (LOST). Their actors begin without state.
  # An empty list means all LOST shards.

  declareLost @1 (shards :List(UInt32)) -> OperatorAnswer;
  # Gives up all replicas of shards that have no primary. The shards become LOST.

  newGeneration @2 () -> OperatorAnswer;
  # Says that a majority of the voters is lost for good. The callee creates the next generation of
  # the register from what the surviving nodes know.

  end @3 () -> OperatorAnswer;
  # Tells the callee to end, as SIGTERM does.

  removeNode @4 (node :Text, confirmed :Bool) -> OperatorAnswer;
  # Removes a node for good. `confirmed` is needed if the node runs, if a shard could elect its
  # replica, if it has a forked one, or if min_isr would fall.
  # Also succeeds if the node has left already.

  confirmClock @5 () -> OperatorAnswer;
  # Says that the callee's time is right after a jump, so that actors expire again (P9.5).

  raiseLevel @6 (level :UInt32) -> OperatorAnswer;
  # Raises the cluster's format level, for good (P10.3). 0 means the highest level that any member
  # knows. Refused unless all members know the level.

  setMemo @7 (key :Text, from :Data, to :Data) -> OperatorAnswer;
  # Changes a memo of the cluster map, if it still has the value `from`.

  resolveFork @8 (keep :Text) -> OperatorAnswer;
  # Lets forked shards go on (P3.34). If `keep` is empty, all go on with their present history.
  # Otherwise it has names of nodes, separated by commas, and each shard with a forked replica on
  # one of them goes on with that of the first.
}

struct ExchangeAnswer {
  view @0 :Data;      # Empty if the exchange is refused.
  refused @1 :Text;   # Why the exchange is refused, for example because the sender is of another
                      # cluster.
}

struct ProbeAnswer {
  nonce @0 :Wire.Id128;    # Random id of the answering process. The asking node checks that it has
                           # reached the right process.
  reachesAsker @1 :Bool;   # True if the answering node has itself dialed a link to the asking
                           # process. Then both directions work.
  padding @2 :Data;
}

struct ClockAnswer {
  # Times are microseconds since 1970.
  own @0 :Int64;        # The answering node's wall clock.
  hasTime @1 :Bool;     # False while the node starts, and does not know the cluster's time yet.
  time @2 :Int64;       # The cluster's time, as this node has it.
  agreed @3 :Bool;      # A majority of the clocks has shown `time`. Otherwise it is a guess.
  hasTrusted @4 :Bool;
  trusted @5 :Int64;    # The last time that the node had no reason to doubt, as in ClockRecord.
  held @6 :Bool;        # The node holds expiry, because `time` is far from `trusted`.
}

struct MapNews {
  # Announces a newly chosen cluster map. The node whose proposal was chosen sends the new map to
  # all other nodes at once. A receiver that has version `base` of the map applies the difference in
  # `bytes`. Any other receiver with an older map calls pullMap.
  version @0 :UInt64;
  base @1 :UInt64;         # The version that the difference in `bytes` starts from. 0 if `bytes` is
                           # a whole map.
  bytes @2 :Data;
}

struct EvidenceReport {
  # Reports that another node, the subject, seems to have died. The sender sends the report to every
  # voter, because the subject may be the coordinator. Each voter weighs the reports of all nodes
  # (docs/protocol.md P5). The report itself does not name the sender: the hello on this link does.
  # Voters drop a report if `boot` is not the current boot number of the subject.
  subject @0 :Text;
  boot @1 :UInt64;
  kind @2 :Evidence;
}

struct Founding {
  # Sent between the nodes that create a cluster together. One of these nodes, the founder, leads.
  # membership/joining/founding.h says who may send what.
  expect @0 :UInt32;       # The sender's flag --expect. Only nodes with the same --expect create a
                           # cluster together.
  union {
    invite @1 :Void;       # Asks whether the receiver can take part in creating a cluster. The
                           # receiver answers `candidate`, `refused` or `chosen`.
    offer @2 :Data;        # The founding value: the first cluster map, with all nodes that create
                           # the cluster. A receiver that accepts the founding value stores it on
                           # disk. From then on the receiver takes part in no other founding, until
                           # the founder withdraws the value or a listed node says that it will
                           # never accept the value.
    ask @3 :Wire.Id128;    # Asks what became of the proposal to create the cluster with this id.
                           # The receiver answers `accepted`, `chosen`, or, if it will never accept
                           # the proposal, `refused`.
    withdraw @4 :Wire.Id128;  # Sent only by the node that proposed to create the cluster with
                              # this id. Says that this cluster will never exist.
    unfit @5 :Text;        # Sent by the founder to a candidate whose actor types do not fit those
                           # of the other nodes. Gives the reason. The candidate's process then
                           # ends.
  }
}

struct FoundingAnswer {
  union {
    candidate @0 :Founder;       # Describes the answering node.
    accepted @1 :Void;
    refused @2 :Text;
    chosen @3 :Data;             # The cluster map, if the answering node is in a cluster already.
  }
}

struct Founder $Codec.type("Founder") {
  # Cluster.Node explains the fields.
  name @0 :Text;
  nonce @1 :Wire.Id128;
  addresses @2 :List(Text) $Codec.max("kAddressesMax");
  zone @3 :Text;
  roles @4 :List(Text) $Codec.max("kRolesMax");
  storage @5 :Wire.Id128;
  types @6 :List(Cluster.OutlinedType) $Codec.max("kTypesMax");
  build @7 :UInt64;
  workers @8 :UInt16;
  knownLevel @9 :UInt32;
  troupeVersion @10 :Text;
}

struct OperatorAnswer $Codec.type("OperatorReply") {
  status @0 :Codec.Status;
  shards @1 :List(UInt32) $Codec.max("kShardsMax");
  # The shards that were recovered, declared lost or resolved. With newGeneration, the shards that
  # are now LOST.
  version @2 :UInt64;        # The version of the cluster map that shows the result.
  generation @3 :UInt64;
  formatLevel @4 :UInt32;    # The format level of that map.
}

struct SurveyAnswer $Codec.type("SurvivorState") {
  refused @0 :Text $Codec.byHand;
  # Why the answering node refuses to take part in the recovery. Empty if it takes part.
  nonce @1 :Wire.Id128;      # Random id of the answering process.
  map @2 :Data $Codec.byHand;  # The newest cluster map of the answering node. Empty if it has none.
  acceptor @3 :Data $Codec.byHand;  # The AcceptorState of the answering node, see register.capnp.
  tried @4 :UInt64 $Codec.byHand;
  # The highest generation that any node is known to have tried to create. 0 if no try is known.
  storage @5 :Wire.Id128;    # Id of the answering node's data directory. Zero if it has none.
  copyOf @6 :Wire.Id128;     # If the data directory is a copy, the storage id of the original. Else
                             # zero.
  nonces @7 :List(Wire.Id128) $Codec.max("kNoncesMax");  # See Identity.nonces.
}

# ---- Records in the data directory.

struct ClockRecord $Codec.type("StoredClock") {
  # The record "clock", by which a node notices a jump of its clock across a restart. It is written
  # at each start, once an hour, and when a field jumps.
  trusted @0 :Int64;  # The cluster's time, in seconds since 1970. While expiry is held, the time
                      # that it would be without the jump.
  held @1 :Bool;      # Expiry is held until an operator confirms the time.
}

struct Identity $Codec.type("StoredIdentity") {
  # The record "identity": says which node the data directory belongs to.
  storage @0 :Wire.Id128;
  node @1 :Text;
  nonces @2 :List(Wire.Id128) $Codec.max("kNoncesMax");
  # Nonces of all processes that may have joined with this storage id, the oldest first.
  birth @3 :UInt64;             # When the data directory was created (runtime/data_directory.h). If
                                # the directory that holds this record was created at another time,
                                # it is a copy. 0 if the time is not known.
  copyOf @4 :Wire.Id128;        # If the directory is a copy: the storage id of the original, until
                                # a process on the copy has joined. Else zero.
  lostVote @5 :Bool;            # `copyOf` is this directory itself, before its vote was damaged.
}
