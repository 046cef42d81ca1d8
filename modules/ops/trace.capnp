# The messages for `troupe trace`, which shows the calls of an actor as they happen. Method 28 of
# interface 0 (see "Calls" in call.capnp) asks for the calls that were answered since the last
# question. Only operators may ask.

@0xc45b0a97ed31f826;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire");
using Codec = import "/troupe/rpc/codec.capnp";
$Codec.include("troupe/actors/calls/limits.h");
$Codec.include("troupe/ops/waits/waits.h");
$Codec.textMax("kCallBytesMax");

struct TraceRequest {
  after @0 :UInt64;  # The number of the last call that the asker has seen. 0: none.
  waits @1 :WaitsRequest;  # If set, the question is for the whole shard, and gets a WaitsAnswer.
}

struct WaitsRequest {
  actors @0 :Text;  # A name as in the answer, or its beginning and "*".
  action @1 :Action;
  enum Action {
    list @0;
    unlock @1;     # Each lock acts as at its time limit.
    dropCalls @2;  # One-way calls that are not in a mailbox fail.
  }
}

struct WaitsAnswer $Codec.type("ClusterWaits") {
  entries @0 :List(Entry) $Codec.max("kWaitsListedMax");  # What the action has met.
  more @1 :UInt64;  # So many entries are left out.
  struct Entry $Codec.type("ClusterWaits::Entry") {
    actor @0 :Text;
    oneWayCalls @1 :UInt64;   # Of one caller. 0: the entry is a lock.
    detail @2 :Text;
  }
}

struct TraceAnswer {
  # The primary notes the actor's calls for 10 s after each question, and keeps the last 1000.
  calls @0 :List(SeenCall);

  struct SeenCall {
    number @0 :UInt64;        # Calls are numbered from 1, in the order of their answers.
    arrived @1 :Int64;        # Wall clock of the node, in milliseconds since 1970.
    microseconds @2 :UInt64;  # From the arrival to the answer.
    caller @3 :Text;          # The calling actor, such as "Account/ann", or "a client".
    interface @4 :UInt64;
    method @5 :UInt16;
    params @6 :Data;          # A whole Cap'n Proto message. Empty if it has more than 64 KiB.
    union {
      results @7 :Data;       # As `params`.
      error @8 :Text;
    }
  }
}
