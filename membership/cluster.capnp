# The schema of the cluster map, and of the commands that change the map. The cluster map is the
# value of the replicated register. The map says which nodes are members and which copies each shard
# has.
#
# Rules: docs/protocol.md P1 to P3. C++ types: membership/map/cluster_state.h. Before a receiver
# uses any part of a map, it checks the whole map: sets must be sorted and without duplicates, each
# copy of a shard must be named by the current boot number of a node, and counts must be within
# membership/map/limits.h.

@0xd3a1c95e0b7f4286;

using Cxx = import "/capnp/c++.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
$Cxx.namespace("troupe::wire");

struct ClusterState {
  # The complete cluster map: the value that the register stores and that every node gets.

  format @0 :UInt32;            # kClusterFormat. A program refuses every format but its own.
  version @1 :UInt64;           # Rises with every command that changes the map. Never 0.
  generation @2 :UInt64;        # Rises with `troupe recover --node`, which an operator runs after
                                # most voters were lost. Nodes ignore maps of older generations.
  cluster @3 :Wire.Id128;
  voters @4 :List(Voter);       # The nodes that vote on the map, sorted. A quorum needs a majority
                                # of these voters.
  pending @5 :List(Voter);      # The next voters, while the voters are being changed. A quorum then
                                # also needs a majority of the next voters.

  config @6 :ClusterConfig;
  nodes @7 :List(Node);         # Sorted by name.
  shards @8 :List(Shard);       # In the order of their ids. The shard sets in `roles` say how many
                                # shards there are.
  types @9 :List(HostedType);   # All actor types that nodes host or once hosted, sorted by id.
  roles @10 :List(Role);        # The shard sets, in the order of their shards.
  bugs @11 :List(Bug);          # The oldest first.
}

struct Bug {
  # An actor's code has crashed a process, or blocked one of its workers (P8). membership/map/bug.h
  # explains the fields.
  node @0 :Text;
  boot @1 :UInt64;
  number @2 :UInt32;
  build @3 :UInt64;
  cause @4 :Text;
  type @5 :UInt64;
  key @6 :Data;
  place @7 :Text;
  call @8 :UInt64;
  caller @9 :Caller;
  version @10 :UInt64;
  repaired @11 :Bool;
  forgiven @12 :Bool;

  enum Caller { none @0; known @1; anonymous @2; }
}

struct Role {
  # A shard set. A role, such as "gpu", is a label of actor types. Each role has one set of shards
  # for its durable types, whose state is on disk, and one set for its other types.
  name @0 :Text;                # Name of the role, not empty. A durable and an in-memory set may
                                # have the same name.
  shards @1 :UInt32;            # Number of shards. Their ids follow the ids of the previous set's
                                # shards.
  minIsr @2 :UInt32;            # How many copies of a shard must be in sync before the shard
                                # answers calls.
  durable @3 :Bool;             # True if the copies are on disk.
}

struct HostedType {
  id @0 :UInt64;
  name @1 :Text;                # Name of the actor type. Not empty.
  role @2 :Text;                # The actors of this type are in the shards of this role. Empty
                                # means "default".
  durable @3 :Bool;             # True if the actors are kept on disk, in the durable set of the
                                # role.
}

struct ClusterConfig {
  replicas @0 :UInt32;
  minIsrSetting @1 :UInt32;     # The configured minimum of in-sync copies. 0 means that this
                                # minimum follows from the number of nodes.
  shards @2 :UInt32;            # Number of shards in each shard set. Fixed when the cluster is
                                # created.
}

struct Voter {
  node @0 :Text;
  id @1 :Wire.Id128;            # Id of the voter's data directory if it has one, else the nonce of
                                # its process.
}

enum NodeState { up @0; draining @1; fenced @2; left @3; }

struct Node {
  name @0 :Text;
  boot @1 :UInt64;              # The boot number of the node's process: the version of the map that
                                # registered the process.
  nonce @2 :Wire.Id128;
  generation @3 :UInt64;        # Raised by each Unfence command, which lets the node back in after
                                # it was excluded.
  addresses @4 :List(Text);
  zone @5 :Text;
  roles @6 :List(Text);
  storage @7 :Wire.Id128;       # Id of the node's data directory. Zero if it has none.
  state @8 :NodeState;
  types @9 :List(UInt64);       # Ids of the actor types that the node hosts, sorted. If empty, the
                                # node gets no copies of shards.
}

enum ShardState { active @0; noPrimary @1; lost @2; }

struct Shard {
  lineage @0 :UInt64;
  epoch @1 :UInt64;             # Rises whenever a primary is elected. Never falls.
  primary @2 :UInt64;           # Boot number of the node with the primary copy. 0 if there is no
                                # primary.
  isr @3 :List(UInt64);         # The in-sync copies, by the boot numbers of their nodes. Sorted,
                                # like `elr` and `learners`.
  elr @4 :List(UInt64);         # Copies that have left `isr`, but can still become the primary.
  learners @5 :List(UInt64);    # Copies that are still receiving the state.
  isrVersion @6 :UInt64;
  noWait @7 :UInt64;            # Boot number of a process whose read leases (P4) are void. The new
                                # primary need not wait until these leases end. 0 if there is none.
  state @8 :ShardState;
}

struct ClusterDifference {
  # The changes between two versions of the cluster map. A receiver applies the changes only to its
  # map of version `fromVersion`, with the same cluster and generation. A receiver with any
  # other map asks for the whole new map.

  format @0 :UInt32;
  fromVersion @1 :UInt64;
  version @2 :UInt64;           # The version of the map after the changes.
  generation @3 :UInt64;
  cluster @4 :Wire.Id128;
  voters @5 :List(Voter);       # All voters of the new map, even if nothing has changed. `pending`
                                # and `config` are sent in full, too, because all three are small.
  pending @6 :List(Voter);
  config @7 :ClusterConfig;
  nodes @8 :List(Node);         # New or changed nodes, sorted by name.
  gone @9 :List(Text);          # Names of nodes that are no longer in the map.
  shards @10 :List(Change);     # New or changed shards, sorted by id. The ids of new shards follow
                                # the old ids without a gap.
  types @11 :List(HostedType);  # All types of the new map. Absent if no type has changed.
  roles @12 :List(Role);        # All shard sets of the new map. Absent if none has changed.
  bugs @13 :List(Bug);          # All bugs of the new map. Absent if none has changed.

  struct Change {
    id @0 :UInt32;
    shard @1 :Shard;
  }
}

struct Command {
  # A command for the coordinator. Commands are idempotent, so a sender that gets no answer sends
  # the command again, to the same voter or another. A voter that does not know the kind of a
  # command answers that it cannot execute the command.

  union {
    register @0 :Register;
    fence @1 :Fence;
    unfence @2 :NodeRef;
    alterIsr @3 :AlterIsr;
    addLearner @4 :Learner;
    removeLearner @5 :Learner;
    movePrimary @6 :MovePrimary;
    drain @7 :NodeRef;
    leave @8 :NodeRef;
    recover @9 :ShardRef;
    declareLost @10 :ShardRef;
    setPendingVoters @11 :SetPendingVoters;
    adoptPendingVoters @12 :List(Voter);
    setConfig @13 :SetConfig;
    forgive @14 :BugRef;
  }

  struct Register {
    node @0 :Text;
    nonce @1 :Wire.Id128;
    replaces @2 :UInt64;        # Boot number of the last process of this node that the new process
                                # knows of. 0 if it knows of none.
    holdsDataLock @3 :Bool;     # True if the new process holds the lock of the old process's data
                                # directory. This proves that the old process is dead.
    addresses @4 :List(Text);
    zone @5 :Text;
    roles @6 :List(Text);
    storage @7 :Wire.Id128;
    types @8 :List(HostedType);
    # The actor types that the node hosts, sorted by id.
  }
  struct NodeRef {
    node @0 :Text;
    boot @1 :UInt64;
    generation @2 :UInt64;      # The commands `drain` and `leave` ignore this field.
  }
  struct Fence {
    ref @0 :NodeRef;
    proofOfDeath @1 :Bool;      # True if the node's process is proven dead. Then its read leases
                                # (P4) are void.
    stuck @2 :Bool;             # True if the node says that a worker will stay blocked.
    bug @3 :Bug;                # Absent unless an actor's code is the reason.
  }
  struct BugRef {
    boot @0 :UInt64;
    number @1 :UInt32;
  }
  struct AlterIsr {
    shard @0 :UInt32;
    primary @1 :UInt64;
    epoch @2 :UInt64;
    isrVersion @3 :UInt64;
    isr @4 :List(UInt64);
  }
  struct Learner {
    shard @0 :UInt32;
    epoch @1 :UInt64;
    copy @2 :UInt64;
  }
  struct MovePrimary {
    shard @0 :UInt32;
    epoch @1 :UInt64;
    isrVersion @2 :UInt64;
    from @3 :UInt64;
    to @4 :UInt64;              # 0 means any electable copy except `from`.
  }
  struct ShardRef {
    shard @0 :UInt32;
    lineage @1 :UInt64;
    epoch @2 :UInt64;           # The command `recover` ignores this field.
  }
  struct SetPendingVoters {
    from @0 :List(Voter);
    to @1 :List(Voter);
  }
  struct SetConfig {
    replicas @0 :UInt32;        # 0 keeps the present value.
    minIsrSetting @1 :UInt32;   # 0 keeps the present value.
  }
}
