# The cluster map as it is written below format level 2: ClusterState and Shard of cluster.capnp,
# without their later fields. It is read as a ClusterState.
#
# A proposer of 1.0.0-rc.1 compares the voters' value with its own encoding of the same map, byte by
# byte, and never finishes if they differ. Even an empty field would change the bytes. So no struct
# that these two contain may grow, unless it gets a copy here.

@0x908504afbaf0ef0a;

using Cxx = import "/capnp/c++.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
using Cluster = import "/troupe/membership/cluster.capnp";
using Codec = import "/troupe/rpc/codec.capnp";
$Cxx.namespace("troupe::wire");
$Codec.include("troupe/membership/cluster.codec.h");

struct MapOfLevel1 $Codec.type("ClusterState") {
  formatLevel @0 :UInt32;
  version @1 :UInt64;
  generation @2 :UInt64;
  cluster @3 :Wire.Id128;
  voters @4 :List(Cluster.Voter) $Codec.max("kVotersMax");
  pending @5 :List(Cluster.Voter) $Codec.max("kVotersMax");
  config @6 :Cluster.ClusterConfig;
  nodes @7 :List(Cluster.Node) $Codec.max("kNodesMax");
  shards @8 :List(ShardOfLevel1) $Codec.max("kShardsMax");
  types @9 :List(Cluster.HostedType) $Codec.max("kTypesMax");
  roles @10 :List(Cluster.Role) $Codec.max("kRolesMax");
  bugs @11 :List(Cluster.Bug) $Codec.max("kBugsMax");
  outlines @12 :List(Data) $Codec.byHand;
}

struct ShardOfLevel1 $Codec.type("ShardEntry") {
  lineage @0 :UInt64;
  epoch @1 :UInt64;
  primary @2 :UInt64;
  isr @3 :List(UInt64) $Codec.max("kNodesMax");
  elr @4 :List(UInt64) $Codec.max("kNodesMax");
  learners @5 :List(UInt64) $Codec.max("kNodesMax");
  isrVersion @6 :UInt64;
  noWait @7 :UInt64;
  state @8 :Cluster.ShardState;
  reserved @9 :List(UInt64) $Codec.max("kReplicasMax");
}
