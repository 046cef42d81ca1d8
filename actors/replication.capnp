# The frame that carries messages between replicas, and two records that replicas store for an
# actor. The rules are in docs/protocol.md: P3 and P4, and for the records P6.15 and P6.21.
#
# A ReplicaFrame (frame kind 52 on data links) goes from one worker to another node. Each worker
# has only one frame with batches in flight to a node at a time. Heartbeats and acknowledgements do
# not wait for this frame. A message that is malformed, over a limit or of an unknown kind ends the
# link.

@0xb40ef457a8000fc5;

using Cxx = import "/capnp/c++.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
$Cxx.namespace("troupe::wire");

const kindReplica :UInt16 = 52;  # A frame whose header is a ReplicaFrame.

struct ReplicaFrame {
  # A ReplicaFrame has messages from the replicas on one worker to the replicas on another node. The
  # worker of a primary sends the frame on a link that this worker has opened. The other node sends
  # the replies on the same link, also as a ReplicaFrame. The messages are the payload, in the format
  # of replication/replica_message.h. If the nodes have unequal numbers of workers, the receiver passes
  # some messages on to other workers, which reply on their own links.
  number @0 :UInt64;        # Number of a frame with batches, counted per link. A number with the
                            # highest bit set: the frame is a worker's heartbeat (P3.24), and may
                            # have no messages. The receiver answers each frame that has a number.
  acknowledges @1 :UInt64;  # In an answer: `number` of the frame that is answered. After this
                            # answer, the next batches may be sent.
  noRoom @2 :Bool;          # In an answer: the sender's disk is full. When this field becomes true,
                            # resting primaries ask their replicas (P3.24).

  # The sender's health, and what it thinks of the receiver's (P3.25).
  writeMicros @3 :UInt32;   # The sender's longest write to disk in its last round, or 0.
  late @4 :Bool;            # The sender's event loop has been late.
  yourDiskIsSlow @5 :Bool;
  yourNetworkIsSlow @6 :Bool;
  memory @7 :UInt8;         # How full the sender's memory is: a MemoryLevel (P3.26).
  worker @8 :UInt8;         # The number of the sending worker.
}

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
