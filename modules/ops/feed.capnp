# The messages by which `troupe archive` reads the changes of a cluster (modules/archive/README.md).
#
# The archiver makes calls with interface 0 and method 32, which only operators may make. A call names
# any actor of the shard that it is for. A request may arrive twice. Entries are in the format of
# actors/replication/actor_update.cc: see backup/merged_shard.h.

@0xc4f17be2a8d95e31;

using Cxx = import "/capnp/c++.capnp";
using Cluster = import "/troupe/membership/cluster.capnp";
using Export = import "/troupe/ops/export.capnp";
$Cxx.namespace("troupe::wire");

struct FeedRequest {
  reading @0 :UInt64;  # Random. The same for a `read` or `hold` and the requests that follow it.
  places @1 :List(Place);
  union {
    # These four go to one shard of each worker, and `places` has all shards that it leads.
    read @2 :Void;
    # The worker keeps the entries that have changed, and answers as to `part` 0.
    hold @3 :UInt32;
    # The same, but its primaries then let nothing new leave for at most so many milliseconds. The
    # answer comes at once, and has no shards. DISCONNECTED if another cut holds the worker.
    release @4 :Void;
    # Ends that hold, and is answered as `part` 0. DISCONNECTED if the time was up.
    part @5 :UInt32;
    # Answered when the kept entries are safe: with `entries` from this index on, and with `nextPart`.
    # Part 0 also has the `shards` that have moved on or cannot be read.

    # These two go to the shard of the only place. They are answered when the entries are safe, with
    # that shard, with `entries` from the given one on, and with `nextPage` unless the page is the last.
    changesFrom @6 :Export.StoredName;
    scanFrom @7 :Export.StoredName;

    confirm @8 :UInt64;
    # To any shard. The node has the voters confirm the cluster map, and answers with `map`. The
    # value is the version of the map whose types the archiver has.
  }

  struct Place {
    shard @0 :UInt32;
    lineage @1 :UInt64;  # 0 if the archiver has nothing of the shard.
    fromEpoch @2 :UInt64;  # The archiver has all changes up to this batch.
    fromSeq @3 :UInt64;
    seenEpoch @4 :UInt64;  # It has got its last answer at this batch.
    seenSeq @5 :UInt64;
    segment @6 :UInt64;  # The newest segment of the channel log that it has, or 0.
    segmentBytes @7 :UInt32;
  }
}

struct FeedAnswer {
  generation @0 :UInt64;  # Of the node's map.
  nowMs @1 :Int64;        # The cluster's time, since 1970.
  shards @2 :List(Shard);
  entries @3 :List(Entries);
  nextPart @4 :UInt32;  # 0 at the end.
  nextPage @5 :Export.StoredName;
  heldMicros @6 :UInt32;  # For `release`: how long the hold has lasted.
  map @7 :ConfirmedMap;

  struct Shard {
    shard @0 :UInt32;
    status @1 :Status;
    lineage @2 :UInt64;
    epoch @3 :UInt64;  # Its last batch.
    seq @4 :UInt64;
    hasLosses @5 :Bool;  # Some of its records are damaged on all replicas.
  }
  enum Status {
    absent @0;   # This worker does not serve the shard, or it is closed for a restore.
    unknown @1;  # The notes do not reach back to the place. Scan it.
    behind @2;   # Its changes are too many, or only on disk. Ask with `changesFrom`.
    read @3;
  }
  struct Entries {
    shard @0 :UInt32;
    bytes @1 :Data;  # Sorted, also across the parts of a reading.
  }
  struct ConfirmedMap {
    version @0 :UInt64;
    epochs @1 :List(UInt64);  # Of all shards.
    formatLevel @2 :UInt32;
    restoration @3 :Data;
    types @4 :List(Cluster.OutlinedType);  # Left out if the archiver has those of this version.
  }
}
