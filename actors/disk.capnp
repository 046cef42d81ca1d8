# What a node keeps in its RecordStore (runtime/record_store.h), beside the checkpoints of its
# shards. Those are defined in actors/replication/shard_records.cc.

@0xe7c1b4f06a2d9853;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire");

struct DiskSeal {
  # Ties the record store to its cluster and its write-ahead log (docs/protocol.md P3.28). Each
  # checkpoint of the whole node writes it again.

  formatLevel @0 :UInt32;  # The format level that a program must know to read the checkpoints.
  clusterHi @1 :UInt64;
  clusterLo @2 :UInt64;
  logHi @3 :UInt64;
  logLo @4 :UInt64;
  firstFile @5 :UInt64;  # The records have all that is in the log's files before this one.
}
