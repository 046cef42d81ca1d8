# The messages between the copies of a shard. The rules are in docs/protocol.md, P3 and P4.
#
# A ReplicaFrame (frame kind 52 on data links) goes from one worker to the worker of the same
# shards on another node. Between two workers, only one frame with batches is in flight at a time.
# Heartbeats and acknowledgements do not wait for this frame. A message that is malformed, over a
# limit or of an unknown kind is dropped and counted. Such a message must never end the process.
#
# Below, "primary" is the copy that leads the shard in `epoch`, and "copy" is any other copy of the
# shard. The ISR is the set of in-sync copies. The ELR holds copies that have left the ISR but can
# still be elected. An actor's version is (epoch, seq) of the batch that last changed the actor.

@0xb40ef457a8000fc5;

using Cxx = import "/capnp/c++.capnp";
using Call = import "/troupe/actors/call.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
$Cxx.namespace("troupe::wire");

const kindReplica :UInt16 = 52;  # A frame whose header is a ReplicaFrame.

struct ReplicaFrame {
  # A ReplicaFrame has messages from the copies on one worker to the copies on another node. The
  # worker of a primary sends the frame on a link that this worker has opened. The other node sends
  # the replies on the same link, also as a ReplicaFrame.

  messages @0 :List(ReplicaMessage);
  number @1 :UInt64;        # Number of a frame with batches, counted per link. A number with the
                            # highest bit set: the frame is a worker's heartbeat (P3.24), and may
                            # have no messages. The receiver answers each frame that has a number.
  acknowledges @2 :UInt64;  # In an answer: `number` of the frame that is answered. After this
                            # answer, the next batches may be sent.
  noRoom @3 :Bool;          # In an answer: the sender's disk is full. When this field becomes true,
                            # resting primaries ask their copies (P3.24).

  # The sender's health, and what it thinks of the receiver's (P3.25).
  writeMicros @4 :UInt32;   # The sender's longest write to disk in its last round, or 0.
  late @5 :Bool;            # The sender's event loop has been late.
  yourDiskIsSlow @6 :Bool;
  yourNetworkIsSlow @7 :Bool;
  memory @8 :UInt8;         # How full the sender's memory is: a MemoryLevel (P3.26).
}

struct ReplicaMessage {
  # A copy drops a ReplicaMessage if the copy is not the `target`, or if the copy's map does not
  # show the registration of the copy's own process yet (P4.4). If the copy has already seen a
  # higher epoch, it answers `reject`. Otherwise the copy rejects messages of lower epochs from now
  # on.

  shard @0 :UInt32;
  lineage @1 :UInt64;  # Rises when the state of the shard was lost and the shard starts again
                       # empty. The epoch then rises, too.
  epoch @2 :UInt64;
  primary @3 :UInt64;  # Boot number of the primary's process, also in messages to the primary.
  target @4 :UInt64;   # Boot number of the receiver's process. Any other process drops the message.
  stamp @5 :Int64;     # From the primary: the time of sending by its clock, in nanoseconds. `ack`
                       # returns this value.
  mark @6 :UInt64;     # From the primary: all in-sync copies have the batches of this epoch up to
                       # this number (P3.4). 0: not known yet. An in-sync copy stores the highest
                       # mark, but never a mark above the last batch that it has.
  noLease @14 :Bool;   # From the primary: it needs no read lease, so the copy should grant none
                       # (P4.6).
  shortLease @15 :Bool;  # From the primary: the copy should grant a lease of half the length
                         # (P4.7).

  union {
    heartbeat @7 :Void;
    # The primary sends a heartbeat every 83 ms, or every 50 ms for short leases, to learners and
    # to all copies that could be elected as the next primary. A resting primary sends none (P3.24).
    # The copy answers `ack`, which may grant a read lease (P4.1).

    batch :group {
      # The primary sends batches to in-sync copies, and to learners that have a complete snapshot.
      # The batch with seq 1 of an epoch is the reconciliation: it has the new primary's state of
      # every actor on which the ISR members differ. A copy applies this first batch only if the
      # copy has sent its report in the same epoch and is not a learner. Later batches are applied
      # only by in-sync copies, and only in order. A batch in several chunks is applied in one step,
      # when all chunks have arrived. If a batch comes again, the copy only acknowledges it again. A
      # delta names the version of the actor that it changes. If the copy has another version, the
      # copy is no longer in sync: its `ack` says `lost`.

      seq @8 :UInt64;
      chunk @16 :UInt32;
      chunks @17 :UInt32;
      updates @18 :Data;  # In the format of replication/actor_update.cc.
    }

    reportRequest @9 :ReportRequest;
    # With reportRequest, the primary asks a copy for a list of its actors and their versions. The
    # primary asks each in-sync copy at the start of an epoch, and later each new learner. The
    # primary repeats the request until the list is complete.

    snapshot @10 :Snapshot;
    # The primary sends a snapshot to a learner whose report is complete.

    ack :group {
      # The copy answers each heartbeat, batch and snapshot with `ack`. An Ack without `noLease`
      # also grants the primary a read lease of 250 ms. For the primary, the lease begins when it
      # sent the message that is acknowledged (`echo`). For the copy, the lease begins when this
      # message arrived (P4).

      sync @11 :Sync;
      seq @19 :UInt64;  # If synced: the copy has all batches up to this one.
      request @20 :UInt64;  # Number of the last ReportRequest in this epoch, or 0.
      nextChunk @21 :UInt32;  # The next chunk of the snapshot that the copy needs.
      echo @22 :Int64;
      mapVersion @23 :UInt64;
      # Version of the copy's map. A primary with an older map must not use the lease.
      taken @24 :UInt64;
      # If synced: the copy has received all batches up to this one, but may not have written them
      # to disk yet. These batches need not be sent again.
      noRoom @25 :Bool;
      # The copy's disk is full. The copy acknowledges further batches when there is room again.
      owesMs @26 :UInt32;  # How long the copy's oldest unfinished write to disk has taken so far.
      noLease @27 :Bool;
      # This Ack grants no lease. A copy sets this field only if the acknowledged message says
      # `noLease` (P4.6).
      shortLease @28 :Bool;
      # The lease lasts only 125 ms. A copy sets this field only if the acknowledged message says
      # `shortLease` (P4.7).
      positionEpoch @29 :UInt64;  # The last batch that the copy has, of whichever epoch (P3.27).
      positionSeq @30 :UInt64;
    }

    reject @12 :Reject;
    # The copy answers `reject` if it knows a higher epoch than that of the message. If the receiver
    # is a primary of a lower epoch, the receiver stops serving at once.

    report @13 :Report;
    # The copy answers a reportRequest with `report`, a list of its actors and their versions.
  }
}

struct Savepoint {
  # The head row of table 0: what the actor goes back to if a module undoes its tentative calls. Row
  # 1 has the state, and row 2 the letters that are held back. The old value of another row has that
  # row's id with the highest bit set.

  holder @0 :UInt8;  # The table of the module.
  claim @1 :Wire.Id128;
  note @2 :Data;     # Only the module reads this.
  turn @3 :UInt64;   # The first tentative turn.
  resume @4 :Bool;
  changed @5 :List(UInt64);  # The ids of the rows that were changed since.
  bytes @6 :UInt64;          # The size of their old values.
}

struct BegunTurn {
  # A BegunTurn describes the method that an actor is running. After a failover, the new primary
  # runs this method first, without waiting until the caller repeats the call.

  kind @0 :UInt8;           # What the actor is running. 0: `call`. 1: a turn of the
                            # part with the table `table`.
  call @1 :Call.CallFrame;  # The call. Its fields `number` and `lane` are not used.
  params @2 :Data;          # The parameters, as a whole Cap'n Proto message.
  note @3 :Int64;           # See PartTurn in actor_part.h.
  table @4 :UInt8;
}

struct ReportRequest {
  # A ReportRequest asks a copy to list its actors with their versions. With the scope `all`, the
  # copy also becomes a learner of this primary and epoch: it gets no batches until the snapshot
  # that follows the report is complete. A copy drops a request if it has seen one with a higher
  # number in the same epoch. A learner answers a repeated request again until it has the first
  # chunk of the snapshot.

  scope @0 :Scope;
  request @1 :UInt64;

  enum Scope {
    aboveMark @0;  # Only actors that changed after the copy's mark (ReplicaMessage.mark). The
                   # report contains the mark, too.
    all @1;
  }
}

struct Report {
  request @0 :UInt64;
  chunk @1 :UInt32;
  last @2 :Bool;
  markEpoch @3 :UInt64;
  markSeq @4 :UInt64;
  entries @5 :List(Entry);

  struct Entry {
    type @0 :UInt64;
    key @1 :Data;
    epoch @2 :UInt64;
    seq @3 :UInt64;
  }
}

struct Snapshot {
  # The chunks of a Snapshot are applied in order. Each update is applied only if its version is
  # higher than the version that the copy has. The copy does not delete its old data before the
  # snapshot is complete, because a learner may be the last copy that can become primary. After the
  # last chunk, the copy is in sync at (epoch, seq).

  request @0 :UInt64;
  seq @1 :UInt64;
  chunk @2 :UInt32;
  last @3 :Bool;
  updates @4 :Data;  # As in a batch, but without deltas.
}

enum Sync { none @0; synced @1; lost @2; }

struct Reject {
  promised @0 :UInt64;
}
