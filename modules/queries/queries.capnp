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
