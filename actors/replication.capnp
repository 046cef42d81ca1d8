# The kind of the frames between replicas, and two records that replicas store for an actor. The
# rules are in docs/protocol.md: P3 and P4, and for the records P6.15 and P6.21.

@0xb40ef457a8000fc5;

using Cxx = import "/capnp/c++.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
$Cxx.namespace("troupe::wire");

const kindReplica :UInt16 = 52;
# A frame from the replicas on one worker to the replicas on another node, on a data link. It is
# flat: replication/replica_frame.h has the format, and P3.33 the rules. The worker of a primary
# sends it on a link that this worker has opened, and the other node answers on the same link. If
# the nodes have unequal numbers of workers, the receiver passes some messages and batches on to
# other workers, which reply on their own links. A malformed frame ends the link.

struct Savepoint {
  # Describes the state to which an actor returns if a module undoes its tentative calls. This is
  # the head row of table 0. Row 1 has the actor's old state, and row 2 the letters that are held
  # back. The old value of any other row is stored under that row's id with the highest bit set.

  holder @0 :UInt8;  # The table of the module that holds the savepoint.
  claim @1 :Wire.Id128;
  note @2 :Data;     # Only the module reads this.
  turn @3 :UInt64;   # The number of the first tentative turn.
  changed @4 :List(UInt64);  # The ids of the rows that have changed since that turn.
  bytes @5 :UInt64;          # The size of their old values.
}

struct BegunTurn {
  # A BegunTurn describes the method that an actor is running. After a failover, the new primary
  # runs this method first, without waiting until the caller retries the call.

  kind @0 :UInt8;           # 0: a client's `call`, whose parameters are in the journal.
                            # 1: a turn of the part with the table `table`.
                            # 2: a letter, which `call` names and which has the parameters.
  call @1 :Data;            # The header of a call frame (calls/call_wire.h).
  note @2 :Data;            # See PartTurn in actor_part.h.
  table @3 :UInt8;
}
