# The messages for `troupe backup` and `troupe restore` (docs/protocol.md P6.23, P6.33), and the
# manifest of a backup.
#
# Both commands make calls with interface 0 (see "Calls" in call.capnp), which only operators may
# make. A call names any actor of the shard that it is for. Method 26 takes an ExportRequest, and
# method 27 an ImportRequest. Actors and rows are in the format of
# actors/replication/actor_update.cc, as images without versions.

@0xd9a16c3be5f80274;

using Cxx = import "/capnp/c++.capnp";
using Cluster = import "/troupe/membership/cluster.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
$Cxx.namespace("troupe::wire");
using Codec = import "/troupe/rpc/codec.capnp";
$Codec.include("troupe/ops/backup/backup_file.h");
$Codec.include("troupe/rpc/limits.h");

struct StoredName $Codec.type("ActorId") {  # Of an actor or a row.
  type @0 :UInt64;
  key @1 :Data $Codec.max("kFrameBytesMax");  # That of a row may be longer than that of an actor.
}

struct ExportRequest {
  # The operator's program sends these in the order in which they stand here. A request may arrive
  # twice. DISCONNECTED says that the cut is void, and a new one may succeed.
  cut @0 :UInt64;  # Random, and new for each attempt.
  union {
    prepare @1 :Void;
    # To each shard. Answered with `node`, `worker` and `memoryOnly`.
    hold @2 :UInt32;
    # To one shard of each worker. All its primaries make their cuts, and then let nothing new leave
    # for at most so many milliseconds. Answered with `shards`.
    release @3 :Void;
    # Likewise, once all workers have answered `hold`. It lists no shards if the time was up.
    # Repeated while the shards are read, so that the worker keeps their cuts.
    page :group {  # Answered with `actors`, and with `next` unless the page is the last.
      epoch @4 :UInt64;       # In which the shard has made its cut.
      first @5 :StoredName;   # The shard forgets what comes before.
    }
    readTypes @6 :Void;  # Answered with `types`.
    forget @7 :Void;     # To one shard of each worker.
  }
}

struct ExportAnswer {
  node @0 :UInt64;  # Its boot.
  worker @1 :UInt32;
  shards @2 :List(CutShard);
  actors @3 :Data;  # Sorted. The shard's letters are in the rows of its ChannelLog.
  next @4 :StoredName;
  mapVersion @5 :UInt64;  # Of the node's map, whose outlines cover all that the shard stores.
  types @6 :List(Cluster.OutlinedType);  # Those of that map.
  formatLevel @7 :UInt32;                # Likewise. Nothing that the shard stores has a higher one.
  restoration @8 :Data;                  # Likewise. See membership/map/restoration.h.
  nowMs @9 :Int64;                       # The cluster's time, since 1970.
  memoryOnly @10 :List(UInt64);          # The node's types that are marked `memory_only`.

  struct CutShard {
    shard @0 :UInt32;
    epoch @1 :UInt64;
    lineage @2 :UInt64;
  }
}

struct ImportRequest {
  # Answered when all in-sync replicas have the change. A request may arrive twice.
  union {
    readNote @0 :Void;   # Answered with `note` and `wasRestored`.
    writeNote @1 :Text;  # Closes the shard or, if the text is empty, opens it. Only the operator's
                         # program reads the text.
    addOutline @2 :Cluster.Command.AddOutline;
    # The node proposes this command, and answers at once. `readTypes` shows when it is done.
    countActors @9 :Void;  # Answered with `note` and `actors`.
    recordBackup @10 :Int64;
    # From `troupe backup`, when it has stored a backup that was made at this time, in seconds since
    # 1970. The shard keeps the time for /metrics.

    setRestoration @11 :Data;
    # The node proposes this as the next value of the map's Restoration, and answers at once.
    awaitRestoration @12 :UInt64;  # Sent back until the worker's map has had so many changes of it.

    # Only a closed shard takes the rest.
    actors @3 :Data;
    # Answered with `refused`. An actor comes after its rows, which only its agenda makes visible.
    letters :group {
      sender @4 :UInt64;
      list @5 :List(NumberedLetter);
    }
    complete @6 :Text;  # Replaces the note, and notes for good that `backup` was restored.
  }
  backup @7 :UInt64;    # 0 if only one actor is restored.
  isNewHome @8 :Bool;   # The shard has never had the actors of this backup.
  holdsCluster @13 :Bool;  # False in the command of 1.0.0-rc.1, which would let the actors run.

  struct NumberedLetter {
    number @0 :UInt64;  # A shard takes a letter only if its number is the highest of its sender.
    bytes @1 :Data;     # See actors/channels/letter.h.
    timeLeftMs @2 :Int64;
  }
}

struct ImportAnswer {
  note @0 :Text;  # Empty if the shard is open.
  refused @1 :List(Refusal);
  wasRestored @2 :Bool;
  actors @3 :UInt64;  # That have a state, except those that a restore replaces.
  restoration @4 :Data;  # Of the worker's map.
  nowMs @5 :Int64;       # The cluster's time, since 1970.

  struct Refusal {
    actor @0 :StoredName;
    why @1 :Text;
  }
}

struct BackupManifest {
  # The last part of a backup's file: see backup/backup_encoder.h.
  id @0 :Wire.Id128;
  base @1 :Wire.Id128;  # The backup whose changes this file has. Zero if it has everything.
  cluster @2 :Wire.Id128;
  madeAt @3 :Int64;  # Seconds since 1970.
  shards @4 :List(Shard);
  types @5 :List(Cluster.OutlinedType);
  blobs @6 :Data;  # Their list. Only the command `troupe` reads it.
  blobOffsets @7 :List(UInt64);  # Where each begins in this file. Empty if they have their own files.
  restoration @8 :Data;  # Of its cluster, from format level 2 on. Says whether that is a copy.
  lacks @9 :Text;  # Empty if the backup is whole. Otherwise what it lacks, or may lack.
  schemas @10 :List(Data);  # A TypeSchema (actors/schemas.capnp) for each type whose actors it has.

  struct Shard $Codec.type("Manifest::Shard") {
    shard @0 :UInt32 $Codec.byHand;
    lineage @1 :UInt64 $Codec.byHand;
    crc32c @2 :UInt32;  # Of all its actors, also those that only the base has.
    blocks @3 :List(Block) $Codec.max("UINT32_MAX");  # Only the size of the manifest limits them.
  }
  struct Block $Codec.type("FileBlock") {
    # Of sorted actors, and tombstones for those that only the base has.
    offset @0 :UInt64;
    bytes @1 :UInt32;
    crc32c @2 :UInt32;
  }
}
