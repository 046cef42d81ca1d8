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

    batch @8 :Batch;
    # The primary sends batches to in-sync copies, and to learners that have a complete snapshot.

    reportRequest @9 :ReportRequest;
    # With reportRequest, the primary asks a copy for a list of its actors and their versions. The
    # primary asks each in-sync copy at the start of an epoch, and later each new learner. The
    # primary repeats the request until the list is complete.

    snapshot @10 :Snapshot;
    # The primary sends a snapshot to a learner whose report is complete.

    ack @11 :Ack;
    # The copy answers each heartbeat, batch and snapshot with `ack`.

    reject @12 :Reject;
    # The copy answers `reject` if it knows a higher epoch than that of the message. If the receiver
    # is a primary of a lower epoch, the receiver stops serving at once.

    report @13 :Report;
    # The copy answers a reportRequest with `report`, a list of its actors and their versions.
  }
}

struct Batch {
  # The batch with seq 1 of an epoch is the reconciliation: it has the new primary's state of every
  # actor on which the ISR members differ. A copy applies this first batch only if the copy has sent
  # its report in the same epoch and is not a learner. Later batches are applied only by in-sync
  # copies, and only in order. A batch in several chunks is applied in one step, when all chunks
  # have arrived. If a batch comes again, the copy only acknowledges it again. A delta names the
  # version of the actor that it changes. If the copy has another version, the copy is no longer in
  # sync: its `ack` says `lost`.

  seq @0 :UInt64;
  chunk @1 :UInt32;
  chunks @2 :UInt32;
  updates @3 :List(Update);
}

struct Update {
  # An Update has the state of an actor after the batch that last changed the actor, and the records
  # of the calls that the actor has answered (P6.2).
  #
  # An Update with the type 0x7061676573 has one row of an actor as its state (P6.26,
  # names/row_id.h).

  type @0 :UInt64;
  key @1 :Data;        # At most 1 KiB, and 16 bytes more for a row.
  epoch @2 :UInt64;    # The actor's version: epoch and seq of the batch that last changed the
                       # actor.
  seq @3 :UInt64;
  turn @4 :UInt64;             # Number of the actor's next turn. A turn is one run of a method.
                               # Each call that a method makes carries the number of the method's
                               # turn.
  oldestRepeatable @5 :UInt64;  # The lowest turn whose calls to other actors may still be repeated.
  resume @6 :Bool;             # True if the actor has asked for Resume(). A new primary then
                               # activates the actor at once.

  agenda @15 :Agenda;  # In a delta, missing if nothing has changed.

  called @16 :Bool;
  # `called` is true if the actor has called other actors. The callees may remember the numbers of
  # the actor's turns. So the actor continues to count its turns from `turn`, even after it was
  # erased.

  outbox @17 :Outbox;
  # `outbox` has the calls that the actor has made by Tell() and that are not answered yet (P6.6). A
  # delta has only the changes of this list, or no `outbox` if nothing has changed.

  begun @18 :BegunTurn;
  # `begun` is the method that the actor is running, if this method has called other actors (P6.21).
  # In a delta, `begun` is missing if nothing has changed, and has kind 0 if the method has ended.

  union {
    tombstone @7 :Void;  # The actor was deleted. The tombstone is kept until all in-sync copies
                         # have it.
    image :group {       # Replaces the actor's state and records.
      state @8 :Data;    # At most 8 MiB.
      records @9 :Records;
    }
    delta :group {       # Changes since the base version. A copy with another version of the actor
                         # refuses the delta.
      baseEpoch @10 :UInt64;
      baseSeq @11 :UInt64;
      newState :union {
        same @12 :Void;
        bytes @13 :Data;
        patch @19 :StatePatch;  # Only in batches. If it does not fit, the copy is out of sync.
      }
      changes @14 :Records;
    }
  }
}

struct StatePatch {
  # The difference between the state of the base version and the new state. The new state consists of
  # the first `front` bytes and the last `back` bytes of the old state, together at most 8 MiB. If the
  # old state is shorter than `front`, it is filled up with zeros. Then each run replaces a part of
  # the first `front` bytes.

  front @0 :UInt32;
  back @1 :UInt32;
  runs @2 :List(Run);

  struct Run {
    offset @0 :UInt32;
    bytes @1 :Data;
  }
}

struct Agenda {
  # What a copy must know of an actor's rows without reading them. Times are wall-clock times, in
  # nanoseconds since 1970.

  tables @0 :UInt64;   # Bit n is set if the actor has rows in table n.
  wakeAt @1 :Int64;    # When the actor wants to wake. The highest value: never. The lowest: at once.
  reckoned @2 :Int64;  # See WakeTime in wake_time.h.
}

struct Savepoint {
  # The head row of table 0: what the actor goes back to if a module undoes its tentative calls. Row
  # 1 has the state. The old value of another row has that row's id with the highest bit set.

  holder @0 :UInt8;  # The table of the module.
  claim @1 :Wire.Id128;
  note @2 :Data;     # Only the module reads this.
  turn @3 :UInt64;   # The first tentative turn.
  resume @4 :Bool;
  resumeSince @5 :UInt64;
  changed @6 :List(UInt64);  # The ids of the rows that were changed since.
  bytes @7 :UInt64;          # The size of their old values.
}

struct BegunTurn {
  # A BegunTurn describes the method that an actor is running. After a failover, the new primary
  # runs this method first, without waiting until the caller repeats the call.

  kind @0 :UInt8;           # What the actor is running. 0: nothing. 1: `call`. 2: a turn of the
                            # part with the table `table`.
  call @1 :Call.CallFrame;  # The call. Its fields `number` and `lane` are not used.
  params @2 :Data;          # The parameters, as a whole Cap'n Proto message.
  note @3 :Int64;           # See PartTurn in actor_part.h.
  table @4 :UInt8;
}

struct Outbox {
  # The Outbox has the calls that an actor has made by Tell() and that are not answered yet. Each
  # call is repeated until it is answered, always under the same id.

  added @0 :List(Told);   # Sorted by (turn, index). At most 4096 calls, with at most 768 KiB
                          # including their parameters.
  done @1 :List(Number);  # In a delta: the numbers of the calls that were answered, in rising
                          # order.

  struct Number {
    turn @0 :UInt64;   # The turn (run of a method) that made the call.
    index @1 :UInt32;  # Place of the call among the Tell() calls of that turn.
  }
  struct Told {
    number @0 :Number;
    type @1 :UInt64;  # Type and key of the callee.
    key @2 :Data;     # At most 1 KiB.
    interface @3 :UInt64;
    method @4 :UInt16;
    idHi @5 :UInt64;
    idLo @6 :UInt64;
    params @7 :Data;  # The parameters, as a whole Cap'n Proto message.
    metadata @8 :List(ToldMetadatum);  # The call's metadata.
  }
}

struct ToldMetadatum {
  key @0 :Text;
  value @1 :Text;
}

struct Records {
  # Records has an actor's records of answered calls. A delta has only the records that have
  # changed. Instead of times, the records contain ages in milliseconds, because the clocks of two
  # nodes cannot be compared.

  clients @0 :List(Client);
  callers @1 :List(Caller);
  finished @2 :List(FinishedCaller);  # In a delta: only the changed entries of shards, no entries
                                      # of actors.

  struct FinishedCaller {
    # When a calling actor will repeat none of its calls, this small entry replaces the records
    # of these calls. Because of this entry, a call of that actor that arrives late does not run a
    # second time. There is also an entry for each shard that has such calling actors.
    key @0 :UInt64;      # A hash of the calling actor's type and key, or of the shard's number.
    mark @1 :UInt64;     # For an actor: its calls from turns with a lower number never run again.
                         # For a shard: its newest epoch.
    lineage @2 :UInt32;
    keepS @3 :UInt16;    # How many seconds this entry must still be kept. After that time, no old
                         # call can arrive any more.
  }
  struct Client {
    id @0 :Wire.Id128;
    floor @1 :UInt64;    # Calls with a lower sequence number never run again, and their records are
                         # dropped.
    ageMs @2 :UInt64;    # Time since this client's entry last changed.
    dropped @3 :Bool;    # Only in a delta: this client's entry was removed.
    records @4 :List(ClientRecord);
  }
  struct ClientRecord {
    sequence @0 :UInt64;
    record @1 :Record;
  }
  struct Caller {        # An actor that has called this actor.
    type @0 :UInt64;
    key @1 :Data;
    lineage @2 :UInt64;
    epoch @3 :UInt64;    # The highest epoch of the caller's shard from which a call has come. Calls
                         # from lower epochs are refused.
    mark @4 :UInt64;     # Calls from turns of the caller with a lower number never run again, and
                         # their records are dropped.
    records @5 :List(CallerRecord);
    ageMs @6 :UInt64;    # Time since this caller's entry last changed.
    dropped @7 :Bool;    # Only in a delta: this caller's entry was removed.
    keepS @8 :UInt16;    # If `dropped` and `mark` are set: how many seconds `mark` is still kept.
  }
  struct CallerRecord {
    id @0 :Wire.Id128;
    turn @1 :UInt64;
    record @2 :Record;
  }
  struct Record {
    argumentHash @0 :UInt64;
    status @1 :Status;
    result @2 :Data;     # At most 64 KiB.
    ageMs @3 :UInt64;    # Time since the answer.
  }
  enum Status {
    ok @0;
    error @1;
    tooLarge @2;  # The call was answered, but the result is not kept.
    begun @3;     # When this record was written, the call was still running. It had called
                  # Persisted() to replicate its first changes.
  }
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
  updates @4 :List(Update);  # Contains no deltas.
}

struct Ack {
  # An Ack without `noLease` also grants the primary a read lease of 250 ms. For the primary, the
  # lease begins when it sent the message that is acknowledged (`echo`). For the copy, the lease
  # begins when this message arrived (P4).

  sync @0 :Sync;
  seq @1 :UInt64;         # If synced: the copy has all batches up to this one.
  request @2 :UInt64;     # Number of the last ReportRequest in this epoch, or 0.
  nextChunk @3 :UInt32;   # The next chunk of the snapshot that the copy needs.
  echo @4 :Int64;
  mapVersion @5 :UInt64;  # Version of the copy's map. A primary with an older map must not use the
                          # lease.
  taken @6 :UInt64;       # If synced: the copy has received all batches up to this one, but may not
                          # have written them to disk yet. These batches need not be sent again.
  noRoom @7 :Bool;        # The copy's disk is full. The copy acknowledges further batches when
                          # there is room again.
  owesMs @8 :UInt32;      # How long the copy's oldest unfinished write to disk has taken so far.
  noLease @9 :Bool;       # This Ack grants no lease. A copy sets this field only if the acknowledged
                          # message says `noLease`, because an older primary would ignore it (P4.6).
  shortLease @10 :Bool;   # The lease lasts only 125 ms. A copy sets this field only if the
                          # acknowledged message says `shortLease` (P4.7).
  positionEpoch @11 :UInt64;  # The last batch that the copy has, of whichever epoch. A new primary
  positionSeq @12 :UInt64;    # of a durable shard compares it with its own (P3.27).

  enum Sync { none @0; synced @1; lost @2; }
}

struct Reject {
  promised @0 :UInt64;
}
