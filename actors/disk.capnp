# The records that a node keeps on disk for shards of durable types, in its RecordStore
# (runtime/record_store.h). Rules: docs/protocol.md P3.19. The keys of the records are defined in
# actors/replication/shard_journal.cc.

@0xe7c1b4f06a2d9853;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire");

struct DiskShard {
  # Each shard has one DiskShard on the disk. It is written with the images of the actors.

  format @0 :UInt32;  # A program refuses every format but its own.
  clusterHi @1 :UInt64;
  clusterLo @2 :UInt64;
  lineage @3 :UInt64;
  hasColdActors @4 :Bool;  # Then a start need not try whether all images fit into memory.
}
