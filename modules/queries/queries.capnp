# The messages by which a client lists and counts actors. See README.md for the rules.
#
# A ScanRequest is the parameter of method 29 of interface 0 (see "Calls" in call.capnp). The call
# goes to any key of the wanted type and shard. The shard looks at a bounded number of actors, in
# the order of their keys, and says where the next request must go on. It remembers nothing.

@0xe4b7c1d09a53f826;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire");

struct ScanRequest {
  prefix @0 :Data;
  where @1 :Text;      # See shard/condition.h. Empty: all actors.
  from @2 :Data;       # The least key.
  most @3 :UInt32;     # How many actors the answer may list. 0: it only counts them.
  withState @4 :Bool;
}

struct ScanAnswer {
  count @0 :UInt32;
  actors @1 :List(Actor);
  isLast @2 :Bool;
  next @3 :Data;  # Unless `isLast`: `from` of the next request. It is greater than that of this one.

  struct Actor {
    key @0 :Data;
    bytes @1 :UInt32;
    state @2 :Data;  # A snapshot: see RefTable in call.capnp.
  }
}

# ---- Indexes
#
# An entry of an index has a *place*: 16 bytes of a hash of the values of `by`, then the value of
# `order`, a zero byte, and the actor's key (index/index_values.h). The hash chooses its shard.

struct LookupRequest {
  # The parameter of method 35, for a key that selects the shard of `hash`. Asks for the entries of
  # one hash. `first` and `end` are places without that hash.
  index @0 :UInt64;  # See StateIndex::id.
  hash @1 :Data;
  first @2 :Data;
  end @3 :Data;      # Exclusive. Null: there is no upper bound.
  descending @4 :Bool;
  most @5 :UInt32;
}

struct LookupAnswer {
  keys @0 :List(Data);
  last @1 :Data;  # The place of the last key, without its hash. Null if no entry follows it.
}

struct IndexMessage {
  # The parameter of method 34, a one-way call between two shards of the indexed type. The receiver
  # puts it off until its own cluster map is as new as the sender's. It then ignores the message
  # unless the edition is still current.
  edition @0 :UInt64;
  generation @1 :UInt64;  # Of the sender's cluster map, like the version.
  mapVersion @2 :UInt64;

  changes @3 :Data;
  # The entries to add and remove, in order. Each is a UInt16 with twice the size of its place, plus
  # one if it is added, and then that place.
  asksReceipt @4 :UInt64;  # Unless 0, the receiver answers with this number as `receipt`.
  receipt @5 :UInt64;
  hasFilled @6 :Bool;      # To the type's first shard: the index has all actors of the sender.
}

# ---- Patches

struct PatchRequest {
  # The parameter of the method by which an operator changes fields of a state. The result is a
  # PatchAnswer.
  version @0 :Text;         # See InspectAnswer in actors/inspect.capnp.
  reason @1 :Text;
  claimedName @2 :Text;     # Counts only if the call has no credentials.
  values @3 :Data;          # A snapshot (RefTable in call.capnp) with the new values.
  fields @4 :List(UInt16);  # The indexes of the fields that get these values.
}

struct PatchAnswer {
  version @0 :Text;
}

struct PatchRecord {
  # Row N of the module's table is the record of the actor's Nth patch. The head row is a PatchCount.
  atMs @0 :Int64;
  by @1 :Text;
  reason @2 :Text;
  fields @3 :List(UInt16);
  before @4 :Data;  # Snapshots with only these fields. Both are empty if they were too large.
  after @5 :Data;
}

struct PatchCount {
  count @0 :UInt64;
}
