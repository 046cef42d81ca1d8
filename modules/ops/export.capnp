# The messages for `troupe backup` and `troupe restore`.
#
# Both commands make calls with interface 0 (see CallFrame in call.capnp), and only operators may
# make these calls. Method 26 exports all actors of a shard: the call goes to any actor of that
# shard. Method 27 imports the actor to which the call goes.
#
# A backup shows all shards as they were at one moment. To find such a moment, the operator's
# program first pauses all shards: new calls of clients wait. Once every shard answers that nothing
# is under way, the program asks each shard to make an export: a copy of all its actors, which the
# shard keeps in memory. Then the program asks all shards whether they have changed since. If no
# shard has changed, all exports show the same moment. The program ends the pause, and reads the
# exports in pages.
#
# A restore first adds the outlines of the backup to the map (P1.9). Then it closes all shards,
# by a note that each shard replicates like an actor. A closed shard runs nothing. The program
# imports the actors, and then opens the shards (P6.23).

@0xd9a16c3be5f80274;

using Cxx = import "/capnp/c++.capnp";
using Cluster = import "/troupe/membership/cluster.capnp";
$Cxx.namespace("troupe::wire");

struct ExportRequest {
  union {
    pause @0 :Void;    # Answered with `position`. The pause ends after 2 s, or with `resume`.
    resume @1 :Void;
    copy @2 :Void;     # Makes an export. Answered with `position` and `export`. The export is
                       # deleted when its worker has had no request for an hour, or by a newer one.
    page :group {      # Answered with one page of the export with the number `export`.
      export @3 :UInt64;
      number @4 :UInt32;
    }
    readNote @5 :Void;   # Answered with `note`.
    writeNote @6 :Text;  # Closes the shard or, if the text is empty, opens it. Answered when all
                         # in-sync copies have the note. Only the operator's program reads the text.
    readTypes @7 :Void;  # Answered with `types`.
    addOutline @8 :Cluster.Command.AddOutline;
    # The node proposes this command, and answers at once. `readTypes` shows when it is done.
  }
}

struct ExportAnswer {
  position :group {
    epoch @0 :UInt64;  # Epoch and seq of the shard's last batch.
    seq @1 :UInt64;
    isQuiet @2 :Bool;  # No method runs, no actor has told calls or a savepoint, and all in-sync
                       # copies have all changes.
  }
  export @3 :UInt64;   # Number of the export.
  isLast @4 :Bool;     # This is the last page.
  actors @5 :Data;     # In the format of actors/replication/actor_update.cc.
  # Each update has the whole state of one actor, its agenda, and the journal of its Resume().
  # Each row of an actor is an update of its own (names/row_id.h).
  note @6 :Text;       # The note of a restore. Empty if the shard is open.
  mapVersion @7 :UInt64;  # Of the node's map, whose outlines cover all that the shard stores.
  types @8 :List(Cluster.OutlinedType);  # Those of that map.
}

struct ImportRequest {
  # Refused if the actor has another state already, or if the shard is open.
  actors @0 :Data;
  # The called actor, rows of it, or both. The rows of a large actor are sent in several requests.
  # The last request has the actor, without whose agenda no row is found.
}

struct BackupManifest {
  # The file `manifest` of a backup. It is written last, so a backup without it is not complete.
  format @0 :UInt32;    # A program refuses every format but its own.
  cluster @1 :Text;
  madeAt @2 :Int64;     # Seconds since 1970.
  shards @3 :List(ShardFile);
  types @4 :List(Cluster.OutlinedType);  # Those of which the backup has actors.

  struct ShardFile {
    # The file `shard-<number>` has the pages of a shard, in the standard framing.
    shard @0 :UInt32;
    bytes @1 :UInt64;
    crc32c @2 :UInt32;
    actors @3 :UInt64;
  }
}
