# The row in which an actor keeps its watches, and the calls by which actors watch each other
# (docs/protocol.md P6.16). protocol/watch_methods.h has the numbers of the methods.

@0xe47a09c35bd1f826;

using Cxx = import "/capnp/c++.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
$Cxx.namespace("troupe::wire");

struct Watches {
  # Watches has the watches of one actor, with at most 160 KiB together. watch_table.h says how the
  # size is counted.

  watched @0 :List(Watched);    # At most 1024, sorted by (type, key).
  watchers @1 :List(Watcher);   # At most 1024, sorted by (type, key).
  cluster @2 :Wire.Id128;  # In which the shards and nodes are. A restore may bring the row to another.

  struct Watched {
    type @0 :UInt64;  # 0: a node is watched, and the key is its name.
    key @1 :Data;
    idHi @2 :UInt64;  # Id of this watch.
    idLo @3 :UInt64;
    shard @4 :UInt32;
    since @5 :UInt64; # Lineage (see ReplicaMessage) of the watched actor's shard.
                      # For a node: its boot number.
    ended @6 :UInt8;  # 0: the watched actor or node has not ended. Else the notice is due, and this
                      # is 1 + Notice::Why.
    text @7 :Data;    # Text of the notice, at most 160 bytes.
  }
  struct Watcher {
    type @0 :UInt64;
    key @1 :Data;
    idHi @2 :UInt64;
    idLo @3 :UInt64;
  }
}

struct WatchParams {
  id @0 :Wire.Id128;   # Id of this watch.
}

struct NoticeParams {
  id @0 :Wire.Id128;   # Id of the watch that is over. A notice with an unknown id is ignored.
  why @1 :UInt8;       # Value of Notice::Why in modules/watches/watches.h. An unknown value counts as erased.
  text @2 :Text;       # At most 160 bytes. Longer texts are cut.
}
