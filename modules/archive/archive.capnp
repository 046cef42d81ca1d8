# The manifest of a file of an archive (modules/archive/README.md A7). This is a stored format.
#
# The file is blocks of entries, this manifest and a footer: see modules/ops/backup/block_file.h and
# merged_shard.h. It has the changes from one point to a later one, or all of a point.

@0xe3a95c0d7b6f4182;

using Cxx = import "/capnp/c++.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
$Cxx.namespace("troupe::wire");

struct PointManifest {
  id @0 :Wire.Id128;      # Of the point. Random.
  parent @1 :Wire.Id128;  # The point that the file builds on. Zero in a base.
  atMs @2 :Int64;         # The cluster's time, since 1970.
  cluster @3 :Wire.Id128;
  generation @4 :UInt64;
  shards @5 :List(Shard);  # All in a base. Otherwise those that have moved on.
  loss @6 :Text;           # What the cluster has lost just before this point. Usually empty.
  catalog @7 :Data;
  # A BackupManifest (modules/ops/export.capnp) with only the types, their schemas and the
  # restoration. Empty if these are as at the parent.
  homes @8 :List(Home);  # Of all types, so that a reader finds an actor without a cluster map.

  struct Home {
    # An actor is in the shard firstShard + PlacementHash(actor) % shards.
    type @0 :UInt64;
    firstShard @1 :UInt32;
    shards @2 :UInt32;
  }
  struct Shard {
    shard @0 :UInt32;
    hasLosses @1 :Bool;  # Some of its records are damaged on all replicas.
    lineage @2 :UInt64;
    epoch @3 :UInt64;  # Its last batch.
    seq @4 :UInt64;
    blocks @5 :List(Block);  # Of sorted entries.
  }
  struct Block {
    offset @0 :UInt64;
    bytes @1 :UInt32;
    crc32c @2 :UInt32;
  }
}
