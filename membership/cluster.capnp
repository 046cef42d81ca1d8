# The schema of the cluster map, and of the commands that change the map. The cluster map is the
# value of the replicated register. The map says which nodes are members and which replicas each
# shard has.
#
# Rules: docs/protocol.md P1 to P3. C++ types: membership/map/cluster_state.h. Before a receiver
# uses any part of a map, it checks the whole map: sets must be sorted and without duplicates, each
# replica of a shard must be named by the current boot number of a node, and counts must be within
# membership/map/limits.h.
#
# Nodes decode a map and encode it again, so an older node would drop a field that it does not know.
# A new field therefore stays at its default until the map has the format level that has brought it,
# and so does a new command (P10). Clients read maps of every level, so what they get may only gain
# fields that they can ignore.

@0xd3a1c95e0b7f4286;

using Cxx = import "/capnp/c++.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
using Codec = import "/troupe/rpc/codec.capnp";
$Cxx.namespace("troupe::wire");
$Codec.include("troupe/membership/map/cluster_codec.h");
$Codec.include("troupe/membership/map/history.h");
$Codec.include("troupe/membership/map/limits.h");
$Codec.include("troupe/membership/map/shard_rules.h");
$Codec.include("troupe/runtime/crash_note.h");
$Codec.textMax("kTextBytesMax");

struct ClusterState $Codec.type("ClusterState") $Codec.check("Validate") {
  # The complete cluster map: the value that the register stores and that every node gets.

  formatLevel @0 :UInt32;       # Which formats nodes may write. Only RaiseLevel changes it. A node
                                # refuses a map whose level its program does not know.
  version @1 :UInt64;           # Rises with every command that changes the map. Never 0.
  generation @2 :UInt64;        # Rises with `troupe recover --node`, which an operator runs after
                                # most voters were lost. Nodes ignore maps of older generations.
  cluster @3 :Wire.Id128;
  voters @4 :List(Voter) $Codec.max("kVotersMax");
  # The nodes that vote on the map, sorted. A quorum needs a majority of these voters.
  pending @5 :List(Voter) $Codec.max("kVotersMax");
  # The next voters, while the voters are being changed. A quorum then also needs a majority of the
  # next voters.

  config @6 :ClusterConfig;
  nodes @7 :List(Node) $Codec.max("kNodesMax");  # Sorted by name.
  shards @8 :List(Shard) $Codec.max("kShardsMax");
  # In the order of their ids. The shard sets in `roles` say how many shards there are.
  types @9 :List(HostedType) $Codec.max("kTypesMax");
  # All actor types that nodes host or once hosted, sorted by id.
  roles @10 :List(Role) $Codec.max("kRolesMax");  # The shard sets, in the order of their shards.
  bugs @11 :List(Bug) $Codec.max("kBugsMax");  # The oldest first.
  outlines @12 :List(Data) $Codec.byHand;
  # For each of `types`, the merged outline (map/outline.h) of all programs that have hosted it
  # (P1.9). Absent in the maps that clients get.
  memos @13 :List(Memo) $Codec.max("kMemosMax");  # Sorted by key. Empty below format level 2.
  joins @14 :List(JoinRecord) $Codec.max("kJoinRecordsMax");  # Empty below format level 2.
}

struct JoinRecord $Codec.type("JoinRecord") {
  # Says which process has joined in which version of the map (P2.16).
  boot @0 :UInt64;
  nonce @1 :UInt64;             # The two halves of the process's nonce, combined by XOR.
  timeMs @2 :UInt64;            # As in its Join.
}

struct MapHistory $Codec.type("MapHistory") {
  # The fields of a chosen map by which a node can tell whether its own map has forked from it.
  generation @0 :UInt64;        # 0 if the sender has no map, or is too old to say it.
  version @1 :UInt64;
  joins @2 :List(JoinRecord) $Codec.max("kJoinRecordsMax");
}

struct MapStanding $Codec.type("MapStanding") {
  history @0 :MapHistory;
  hasMajority @1 :Bool;         # The node is a member, and a majority of the voters answers it.
}

struct Memo $Codec.type("Memo") {
  # A small value that a module keeps in the map.
  key @0 :Text;
  value @1 :Data $Codec.max("kAllMemosBytesMax");
}

struct ClusterHeader $Codec.type("ClusterHeader") $Codec.check("CheckClusterHeader") {
  # The first fields of ClusterState, so that a voter can read a map as this struct.
  formatLevel @0 :UInt32 $Codec.check("CheckLevelOfMap");
  version @1 :UInt64;
  generation @2 :UInt64;
  cluster @3 :Wire.Id128;
  voters @4 :List(Voter) $Codec.max("kVotersMax");
  pending @5 :List(Voter) $Codec.max("kVotersMax");
}

struct Bug $Codec.type("Bug") {
  # A process has crashed, or an actor's code has blocked one of its workers (P8).
  # membership/map/bug.h explains the fields.
  node @0 :Text;
  boot @1 :UInt64;
  number @2 :UInt32;
  build @3 :UInt64;
  cause @4 :Text;
  type @5 :UInt64;
  key @6 :Data $Codec.max("CrashNote::kKeyBytesMax");
  place @7 :Text;
  call @8 :UInt64;
  caller @9 :Caller;
  version @10 :UInt64;
  repaired @11 :Bool;
  forgiven @12 :Bool;
  unixSeconds @13 :Int64;
  blame @14 :Blame;
  suspects @15 :List(UInt32) $Codec.max("CrashNote::kSuspectsMax");

  enum Blame { certain @0; nobody @1; wasRunning @2; wasOnTrial @3; convicted @4; }
  enum Caller { none @0; known @1; anonymous @2; }
}

struct Role $Codec.type("RoleEntry") {
  # A shard set. A role, such as "gpu", is a label of actor types. Each role has one set of shards
  # for each way in which its types are kept.
  name @0 :Text;                # Name of the role, not empty.
  shards @1 :UInt32;            # Number of shards. Their ids follow the ids of the previous set's
                                # shards.
  minIsr @2 :UInt32;            # How many replicas of a shard must be in sync before the shard
                                # answers calls.
  durable @3 :Bool;             # All types of the set have these values of `durable` and
  startsEmpty @4 :Bool;         # `startsEmpty`.
}

struct HostedType $Codec.type("HostedType") {
  id @0 :UInt64;
  name @1 :Text;                # Name of the actor type. Not empty.
  role @2 :Text = "default";    # The actors of this type are in the shards of this role.
  durable @3 :Bool;             # Its actors are kept on disk.
  retired @4 :Bool;             # True if nodes may stop hosting the type (P1.12).
  startsEmpty @5 :Bool;         # See ActorTypeOptions::starts_empty.
}

struct OutlinedType $Codec.type("HostedType") {
  # A HostedType with its outline (membership/map/outline.h).
  id @0 :UInt64;
  name @1 :Text;
  role @2 :Text = "default";
  durable @3 :Bool;
  retired @4 :Bool;
  startsEmpty @5 :Bool;
  outline @6 :Data $Codec.max("kOutlineBytesMax");
}

struct ClusterConfig $Codec.type("ClusterConfig") {
  replicas @0 :UInt32;
  minIsrSetting @1 :UInt32;     # The configured minimum of in-sync replicas. 0 means that this
                                # minimum follows from the number of nodes.
  shards @2 :UInt32;            # Number of shards in each shard set. Fixed when the cluster is
                                # created.
}

struct Voter $Codec.type("VoterId") {
  node @0 :Text;
  id @1 :Wire.Id128;            # Id of the voter's data directory if it has one, else the nonce of
                                # its process.
}

enum NodeState { up @0; draining @1; down @2; left @3; }

struct Node $Codec.type("NodeEntry") {
  name @0 :Text;
  boot @1 :UInt64;              # The boot number of the node's process: the version of the map in
                                # which the process joined.
  nonce @2 :Wire.Id128;
  readmissions @3 :UInt64;      # Raised by each Readmit command, which lets the node back in after
                                # it was marked down.
  addresses @4 :List(Text) $Codec.max("kAddressesMax");
  zone @5 :Text;
  roles @6 :List(Text) $Codec.max("kRolesMax");
  storage @7 :Wire.Id128;       # Id of the node's data directory. Zero if it has none.
  state @8 :NodeState;
  types @9 :List(UInt64) $Codec.max("kTypesMax");
  # Ids of the actor types that the node hosts, sorted. If empty, the node gets no replicas of
  # shards.
  replaced @10 :Bool;           # The node is marked down, and a new node has joined in its place.
  willReturn @11 :Bool;         # The node is draining or down because it was stopped.
  diskIsLow @12 :Bool;          # Its disk is nearly full, so durable shards avoid this node.
  schemaRanks @13 :List(UInt64) $Codec.max("kTypesMax");
  # For each of `types`, a number that is higher if the node can run actors that others cannot
  # (P6.8). A missing number counts as 0.
  build @14 :UInt64;            # Identifies the build of the program that its process runs.
  workers @15 :UInt16;          # Shard s belongs to the worker s mod `workers` of its process.
  knownLevel @16 :UInt32;       # The highest format level that its program knows.
  troupeVersion @17 :Text;      # Such as "1.0.0". Only for people to read.
}

enum ShardState { active @0; noPrimary @1; lost @2; }

struct Shard $Codec.type("ShardEntry") {
  lineage @0 :UInt64;           # Rises whenever a lost shard starts again empty.
  epoch @1 :UInt64;             # Rises whenever a primary is elected. Never falls.
  primary @2 :UInt64;           # Boot number of the node with the primary replica. 0 if there is no
                                # primary.
  isr @3 :List(UInt64) $Codec.max("kNodesMax");
  # The in-sync replicas, by the boot numbers of their nodes. Sorted, like `elr` and `learners`.
  elr @4 :List(UInt64) $Codec.max("kNodesMax");
  # Replicas that have left `isr`, but can still become the primary.
  learners @5 :List(UInt64) $Codec.max("kNodesMax");  # Replicas that are still receiving the state.
  isrVersion @6 :UInt64;        # Rises with each change of `isr`, and with each election.
  noWait @7 :UInt64;            # Boot number of a process whose read leases (P4) are void. The new
                                # primary need not wait until these leases end. 0 if there is none.
  state @8 :ShardState;
  reserved @9 :List(UInt64) $Codec.max("kReplicasMax");
  # Durable replicas whose nodes are away, and whose places no new replica takes yet. Sorted.
  forked @10 :List(UInt64) $Codec.max("kNodesMax");
  # Replicas with acknowledged changes that the shard lacks (P3.34). Sorted. Empty below level 2.
  settled @11 :UInt64;          # The epoch that the last SettleFork has begun, or 0.
}

struct ClusterDifference $Codec.type("ClusterDifference") {
  # The changes between two versions of the cluster map. A receiver applies the changes only to its
  # map of version `fromVersion`, with the same cluster and generation. A receiver with any
  # other map asks for the whole new map.

  fromVersion @0 :UInt64;
  header @1 :ClusterHeader;     # The header and the config of the new map are small, so they are
  config @2 :ClusterConfig;     # always sent.
  nodes @3 :List(Node) $Codec.max("kNodesMax");  # New or changed nodes, sorted by name.
  gone @4 :List(Text) $Codec.max("kNodesMax");  # Names of nodes that are no longer in the map.
  shards @5 :List(Change) $Codec.max("kShardsMax");
  # New or changed shards, sorted by id. The ids of new shards follow the old ids without a gap.
  types @6 :List(OutlinedType) $Codec.optional $Codec.max("kTypesMax");
  # All types of the new map. Absent if no type has changed.
  roles @7 :List(Role) $Codec.optional $Codec.max("kRolesMax");
  # All shard sets of the new map. Absent if none has changed.
  bugs @8 :List(Bug) $Codec.optional $Codec.max("kBugsMax");
  # All bugs of the new map. Absent if none has changed.
  memos @9 :List(Memo) $Codec.optional $Codec.max("kMemosMax");
  # All memos of the new map. Absent if none has changed.
  joins @10 :List(JoinRecord) $Codec.optional $Codec.max("kJoinRecordsMax");
  # All records of joins of the new map. Absent if they have not changed.

  struct Change $Codec.type("ClusterDifference::Change") {
    id @0 :UInt32;
    shard @1 :Shard;
  }
}

struct Command $Codec.type("Command") {
  # A command for the coordinator. Commands are idempotent, so a sender that gets no answer sends
  # the command again, to the same voter or another. map/cluster_state.h explains each command.

  union {
    join @0 :Join;
    markDown @1 :MarkDown;
    readmit @2 :Absence;
    alterIsr @3 :AlterIsr;
    addLearner @4 :Learner;
    removeLearner @5 :Learner;
    movePrimary @6 :MovePrimary;
    drain @7 :Drain;
    leave @8 :Leave;
    recover @9 :Recover;
    declareLost @10 :DeclareLost;
    setPendingVoters @11 :SetPendingVoters;
    adoptPendingVoters @12 :AdoptPendingVoters;
    setConfig @13 :SetConfig;
    forgive @14 :Forgive;
    removeNode @15 :RemoveNode;
    addOutline @16 :AddOutline;
    endGrace @17 :Absence;
    reportDisk @18 :ReportDisk;
    raiseLevel @19 :RaiseLevel;
    setMemo @20 :SetMemo;
    reportFork @21 :Learner;
    settleFork @22 :SettleFork;
    skipVersions @23 :SkipVersions;
  }

  struct SkipVersions $Codec.type("SkipVersions") {
    above @0 :UInt64;
  }
  struct SettleFork $Codec.type("SettleFork") {
    shard @0 :UInt32;
    settled @1 :UInt64;
    keep @2 :UInt64;            # A forked replica, or 0 for the shard's present history.
  }
  struct SetMemo $Codec.type("SetMemo") {
    key @0 :Text;
    from @1 :Data $Codec.max("kAllMemosBytesMax");
    to @2 :Data $Codec.max("kAllMemosBytesMax");
  }
  struct Join $Codec.type("Join") {
    node @0 :Text;
    nonce @1 :Wire.Id128;
    replaces @2 :UInt64;        # Boot number of the last process of this node that the new process
                                # knows of. 0 if it knows of none.
    holdsDataLock @3 :Bool;     # True if the new process holds the lock of the old process's data
                                # directory. This proves that the old process is dead.
    addresses @4 :List(Text) $Codec.max("kAddressesMax");
    zone @5 :Text;
    roles @6 :List(Text) $Codec.max("kRolesMax");
    storage @7 :Wire.Id128;
    types @8 :List(OutlinedType) $Codec.max("kTypesMax");
    # The actor types that the node hosts, sorted by id.
    retires @9 :List(Text) $Codec.max("kTypesMax");  # Names of types that it gives up (P1.12).
    diskIsDamaged @10 :Bool;    # The new process cannot read the old one's replicas, and erases
                                # them.
    build @11 :UInt64;
    timeMs @12 :UInt64;         # The wall clock of the new process, in Unix time. The epochs of the
                                # shards on its disk are raised to it (map/shard_rules.h).
    workers @13 :UInt16;
    knownLevel @14 :UInt32;
    troupeVersion @15 :Text;
    formerStorage @16 :Wire.Id128;  # The id that the data directory had before it lost its vote. If
                                    # an older voter drops it, the node's replicas begin as learners.
  }
  struct RaiseLevel $Codec.type("RaiseLevel") {
    level @0 :UInt32;
  }
  struct Drain $Codec.type("Drain") {
    node @0 :Text;
    boot @1 :UInt64;
    willReturn @2 :Bool;
  }
  struct Leave $Codec.type("Leave") {
    node @0 :Text;
    boot @1 :UInt64;
  }
  struct ReportDisk $Codec.type("ReportDisk") {
    node @0 :Text;
    boot @1 :UInt64;
    isLow @2 :Bool;
  }
  struct MarkDown $Codec.type("MarkDown") {
    node @0 :Text;
    boot @1 :UInt64;
    readmissions @2 :UInt64;
    grounds @3 :Grounds;
    bug @4 :Bug $Codec.optional;  # Absent unless an actor's code is the reason.

    enum Grounds {
      evidence @0;
      proofOfDeath @1;          # The node's process is proven dead, so its leases (P4) are void.
      stuck @2;                 # The node says that a worker will stay blocked.
    }
  }
  struct Absence $Codec.type("Readmit") $Codec.type("EndGrace") {
    # Names one period in which a node is down.
    node @0 :Text;
    boot @1 :UInt64;
    readmissions @2 :UInt64;
  }
  struct RemoveNode $Codec.type("RemoveNode") {
    node @0 :Text;
    boot @1 :UInt64;
    readmissions @2 :UInt64;
    grounds @3 :Grounds;

    enum Grounds {
      unneeded @0;              # Refused unless the cluster is whole without the node.
      operator @1;
    }
  }
  struct Forgive $Codec.type("Forgive") {
    boot @0 :UInt64;
    number @1 :UInt32;
  }
  struct AddOutline $Codec.type("AddOutline") {
    type @0 :UInt64;
    outline @1 :Data $Codec.max("kOutlineBytesMax");  # From a backup that will be restored.
  }
  struct AlterIsr $Codec.type("AlterIsr") {
    shard @0 :UInt32;
    primary @1 :UInt64;
    epoch @2 :UInt64;
    isrVersion @3 :UInt64;
    isr @4 :List(UInt64) $Codec.max("kIsrMax");
  }
  struct Learner $Codec.type("AddLearner") $Codec.type("RemoveLearner") $Codec.type("ReportFork") {
    shard @0 :UInt32;
    epoch @1 :UInt64;
    replica @2 :UInt64;
  }
  struct MovePrimary $Codec.type("MovePrimary") {
    shard @0 :UInt32;
    epoch @1 :UInt64;
    isrVersion @2 :UInt64;
    from @3 :UInt64;
    to @4 :UInt64;              # 0 means any electable replica except `from`.
    above @5 :UInt64;           # The new epoch must be higher than this one.
  }
  struct Recover $Codec.type("Recover") {
    shard @0 :UInt32;
    lineage @1 :UInt64;
  }
  struct DeclareLost $Codec.type("DeclareLost") {
    shard @0 :UInt32;
    lineage @1 :UInt64;
    epoch @2 :UInt64;
  }
  struct SetPendingVoters $Codec.type("SetPendingVoters") {
    from @0 :List(Voter) $Codec.max("kVotersMax");
    to @1 :List(Voter) $Codec.max("kVotersMax");
  }
  struct AdoptPendingVoters $Codec.type("AdoptPendingVoters") {
    pending @0 :List(Voter) $Codec.max("kVotersMax");
  }
  struct SetConfig $Codec.type("SetConfig") {
    replicas @0 :UInt32;        # 0 keeps the present value.
    minIsrSetting @1 :UInt32;   # 0 keeps the present value.
  }
}
