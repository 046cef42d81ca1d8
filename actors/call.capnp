# The messages for calls to actors. They are sent between processes on data links
# (rpc/wire.capnp defines links and frames).
#
# The caller's process sends a call frame to the node that has the primary replica of the actor's
# shard, according to the caller's map. Exactly one answer frame comes back on the same link, unless
# the link ends. A call to an observer, which is an object in a client (docs/protocol.md P6.14),
# goes to any node to which this client has a link. The node forwards the call frame on that link,
# although the client is the side that dialed it.

@0xbfd3a6a5d27e1f04;

using Cxx = import "/capnp/c++.capnp";
using Wire = import "/troupe/rpc/wire.capnp";
$Cxx.namespace("troupe::wire");

const kindCall :UInt16 = 48;      # Header: flat (calls/call_wire.h). Payload: the parameters.
const kindAnswer :UInt16 = 49;    # Header: flat, too. Payload: the results, or an AnswerError.
const kindMapPull :UInt16 = 50;   # Header: MapPull. Answered by kindMap.
const kindMap :UInt16 = 51;       # Header: MapFrame. Payload: ClusterState of
                                  # membership/cluster.capnp.
# Kind 52 is kindReplica in replication.capnp.
const kindParcels :UInt16 = 53;     # Header: ParcelsFrame. Payload: see channels/parcel.h.
const kindObserve :UInt16 = 55;     # Header: ObserveFrame.

struct ActorName {
  type @0 :UInt64;  # The actor's type: the id of its Cap'n Proto interface.
  key @1 :Data;     # At most 1024 bytes. Keys of observers: actors/names/observer_key.h.
}

struct RefTable {
  # A RefTable lists the actors to which a message refers. Parameters, results and
  # snapshots are Cap'n Proto messages in standard framing. A ref in such a message is a capability
  # pointer, that is, an index into the RefTable. The table is the root of a second message,
  # directly behind the first one. A message without refs and without a `stateVersion` has no table.
  #
  # A ref is only the name of an actor: it gives no rights and keeps nothing alive. The receiver of
  # a message makes its own refs from these names. Calls by these refs are calls of the receiver.
  refs @0 :List(ActorName);  # At most 65,536. An unused index has type 0.

  stateVersion @1 :UInt32;
  # `stateVersion` is set in snapshots only: it is ActorTypeOptions::state_version of the node that
  # wrote the snapshot. A node that hosts the type with a lower version does not load the snapshot
  # (P6.8).
}

struct Chain {
  # The turns that wait for the answer to a call, the outermost caller first. At most 64. A call to
  # an actor in its own chain would never run, and fails as a call cycle.

  links @0 :List(Link);

  struct Link {
    actor @0 :ActorName;
    turn @1 :UInt64;      # LinkOf() in actors/calls/call.h, or 0 for a $readOnly method.
    hasEffects @2 :Bool;  # The turn has had other effects than this call, so it cannot be undone.
  }
}

struct WaitersRequest {
  # The parameters of method 30, by which an actor looks for a cycle of waiting calls
  # (docs/channels.md R8). Only nodes may call it. The called shard answers at once with Waiters,
  # which is empty unless the actor still runs this turn.

  turn @0 :UInt64;
  victim @1 :UInt64;  # If not 0, the waiting call with this id is refused to break a cycle.
  isFinal @2 :Bool;   # True if the method that has made this call cannot be undone and run again,
                      # so that it gets the refusal as an error.
  cycle @3 :Text;     # The names of the actors in the cycle, for the error message.
}

struct Waiters {
  # The calls of other actors that wait for the end of a turn.

  calls @0 :List(Call);

  struct Call {
    id @0 :UInt64;
    chain @1 :Chain;
  }
}

# ---- Calls
#
# A call frame is one call. The receiver must answer by the deadline, with results, a failure or a
# redirection (`moved`). A call by which one actor changes another is not sent like this, but as a
# letter (ParcelsFrame). calls/call_wire.h has the layout of the following fields.
#
#   number       Names this sending, and rises with each frame of one sender. The answer repeats it.
#                The caller ignores an answer with a number that it does not wait for.
#   time left    From sending the frame to the deadline. The receiver subtracts the transit time. At
#                most 300,000 ms.
#   id           See calls/call_id.h. A client that sends an actor's id gets the answer FAILED.
#   chain        See Chain.
#   metadata     At most 16 entries, with 4 KiB in all. A key has 1 to 64 bytes. While the callee
#                runs this call, it passes the metadata on with all calls that it makes.
#   only reads   Set if the caller may not await a change. The receiver then refuses the call unless
#                its method is $readOnly.
#   by actor     Set if an actor's object makes the call, but under a client's id. `$readOnly`
#                methods, objects of pools, and children make such calls. Ignored if a client sets
#                it.
#   patience     See Patience.
#
# The next fields let a shard run the call once and in order (docs/channels.md C7, C8). They are not
# set for pools, observers, and the methods of interface 0 below 256.
#
#   sender       The sender's id, which is a secret of the sending client or worker.
#   sequence     Rises with each call of the sender. A retry has the same sequence.
#   lane         The open calls of one caller to one actor have the same lane.
#   previous     The sequence of the lane's previous unanswered call, or 0.
#   first open   The sender will never again send a call with a lower sequence, so the shard may
#                drop the stored answers of such calls.
#   ended calls  Further sequences that will never be sent again. At most 1024.
#   lineage      The shard's lineage according to the sender's map. A shard with another lineage
#                sends the call back.
#
# Calls with interface 0 are for the framework, and run no method of the actor.
#
# Method 1, from a client: lets a suspended actor run again at once. FAILED if it is not suspended.
#
# Methods from 256 on belong to modules: see calls/part_method.h.
#
# Method 24 asks for the schema of the actor's type. Answered with a TypeSchema (schemas.capnp).
#
# Method 25 asks for the actor's state. Answered with the state struct, or with an empty message if
# the actor has no state yet.
#
# Method 30: see WaitersRequest. Method 31: see repair.capnp. Method 40: see calls/wait_method.h.
#
# Modules may take the other numbers (activation/framework_methods.h). A node that lacks the module
# answers FAILED.

enum Patience {
  # What an overloaded worker does with a client's call (docs/channels.md C20).
  willWait @0;    # The worker sends the call back, and says when to send it again.
  hasWaited @1;   # The caller has waited as it was told. The worker admits the call if its time has
                  # come, unless the answer would miss the deadline.
  failFast @2;    # The worker refuses the call.
  mayHaveRun @3;  # Like hasWaited, but an earlier sending may have run. So the worker never refuses
                  # the call, because a refusal means that it has had no effect (C7).
}

struct AnswerError {
  # The answer to a call that has no results.
  union {
    failure @0 :Wire.Failure;
    moved @1 :Moved;           # Send the call again: the answering node is not the shard's
                               # primary, or cannot run the call now.
  }

  struct Moved {
    mapVersion @0 :UInt64;  # Version of the answering node's map. If the caller's map is older, the
                            # caller asks for a newer one.
    text @1 :Text;          # Why the call was sent back. If its deadline passes, the error
                            # message contains this text.
    comeBackInMs @2 :UInt32;  # If not 0, the worker is overloaded, and the caller is to wait this
                              # long before it sends the call again.
    mayHaveRun @3 :Bool;      # If false, this sending has had no effect.
  }
}

struct ParcelsFrame {
  # A ParcelsFrame carries letters between shards, and their confirmations. Only nodes send it, and
  # it gets no answer. The worker that reads it passes each parcel on to the worker that has the
  # parcel's shard.
}

struct ObserveFrame {
  # A client sends an ObserveFrame to ask a node to send calls to the client's observers on this
  # link. The client answers these calls on the same link. The new link replaces an earlier link of
  # the client to this node, and unanswered calls on the earlier link fail. An ObserveFrame from a
  # node is ignored.
  secret @0 :Wire.Id128;  # A random secret of the client. The keys of the client's observers
                          # contain a hash of this secret as the client's id
                          # (actors/names/observer_key.h). So nobody else can claim the id.
}

struct MapPull {
  # A client sends a MapPull to ask for the map. The node sends its map at once if a change since
  # version `have` affects where calls must go. From then on, the node sends the map again after
  # each change: at once if a node may have failed, else later (worker/client_maps.h).
  have @0 :UInt64;
}

struct MapFrame {
  version @0 :UInt64;
}

interface Reporter {
  # What a client can call on a data link by Cap'n Proto RPC (rpc/link_rpc.h).
  status @0 () -> StatusFrame;
}

struct StatusFrame {
  # A StatusFrame is the status of one node, for `troupe status`.
  node @0 :Text;
  boot @1 :UInt64;
  coordinator @2 :Text;
  mapVersion @3 :UInt64;
  members @4 :List(Member);
  actors @5 :UInt64;         # How many actors are active on this node.
  calls @6 :UInt64;          # How many calls the node has answered since its start.
  storedActors @7 :UInt64;   # Number of actors of which the node has a replica.
  notice @8 :Text;           # A message for the operator, or empty.
  suspended @9 :UInt64;      # How many actors are suspended because they failed too often.
  suspendedActors @10 :List(Text);  # Some suspended actors, as TYPE/KEY with the last error.
  types @11 :List(Type);     # The types that this node hosts.
  stalled @12 :List(Stalled);  # Shards that answer no calls although this node is their primary.
  events @13 :List(Event);   # What has happened to the cluster lately, the oldest event first.
  checkup @14 :Checkup;      # For `troupe doctor`.

  struct Checkup {
    # What a node knows about its machine and its settings. A number is 0 if it is not known.
    version @0 :Text;         # The version of troupe.
    wallClock @1 :Int64;      # Milliseconds since 1970.
    openFiles @2 :UInt64;
    filesMax @3 :UInt64;
    memory @4 :UInt64;        # In use, in bytes.
    memoryMax @5 :UInt64;
    diskFree @6 :UInt64;      # On the disk of the data directory, in bytes.
    diskSize @7 :UInt64;
    certificatesEnd @8 :Int64;  # When the first certificate expires, in seconds since 1970.
    workers @9 :UInt32;
    trust @10 :UInt32;        # A fingerprint of the authorities and revocations in use.
    checksRights @11 :Bool;   # The node has an Authorizer, as by --permissions.
    steadyMs @12 :UInt64;     # For how long the process has been running without a pause.
    diskReserve @13 :UInt64;  # The part of diskFree into which actors cannot grow.
    diskIsLow @14 :Bool;      # The node's disk takes no more state.
    memoryIsFull @15 :Bool;   # Actors with a replica on this node cannot grow.
    isStranded @16 :Bool;     # No majority of the voters answers this node.
    recentKills @17 :UInt32;  # How many processes of this node were killed in the last hour.
    losses @18 :UInt64;       # Shards that it leads, with records that no running node has whole.
  }

  struct Event {
    # See ClusterEvent in modules/ops/status/cluster_log.h.
    ago @0 :UInt64;          # How many milliseconds ago it happened.
    subject @1 :Text;
    text @2 :Text;
    isTrouble @3 :Bool;
  }

  callFigures @15 :List(CallFigures);  # The calls to actors on this node, by method.
  blockedMs @16 :UInt64;     # How long event loops of the node have been blocked since its start.
  longTurns @17 :List(LongTurn);  # Some methods that have been running for long.
  deadLetters @18 :Tally;    # The dead letters in the shards that the node serves.
  top @19 :List(TopEntry);
  serving @20 :UInt64;       # How many shards the node serves as their primary.
  pausedRuns @21 :Tally;
  lastingWork @22 :List(LastingWork);
  newDeadLetters @23 :UInt64;  # How many dead letters have arisen on the node since its start.
  worsening @24 :Text;       # How its build does worse than the node's former build, or empty.

  struct LastingWork {
    # Work that the calls of one method start, and that a module carries on after their answers, such
    # as workflows. The numbers say what has become of it since the start of the node.
    method @0 :Text;
    ended @1 :UInt64;
    failed @2 :UInt64;        # Of these, the ones with an undeclared error.
    gotStuck @3 :UInt64;
  }

  struct Tally {
    count @0 :UInt64;
    examples @1 :List(Text);
  }

  struct TopEntry {
    # See actors/worker/top_entry.h. Entries of unknown kinds are ignored.
    kind @0 :UInt8;
    name @1 :Text;
    value @2 :UInt64;
  }

  struct CallFigures {
    # See MethodCalls in actors/calls/call_times.h. Numbers count from the start of the node, except
    # `unanswered` and the recent ones.
    type @0 :UInt64;          # Id of the actors' interface.
    took @1 :List(UInt64);    # How many calls were answered within each limit in
                              # Latencies::kLimits (actors/calls/call_times.h), but not within a
                              # lower one. The last entry counts the calls that took longer than
                              # all limits.
    failed @2 :UInt64;        # Calls that have failed with an undeclared error.
    refused @3 :UInt64;       # Calls that troupe has refused, or that have missed their deadlines.
    unanswered @4 :UInt64;    # Calls that are waiting or running now.
    method @5 :Text;          # Such as "Counter.add". Empty for calls that reached no method.
    recentCalls @6 :UInt64;   # The three recent numbers count only the last 30 s.
    recentFailed @7 :UInt64;
    recentRefused @8 :UInt64;
    lastFailure @9 :Text;     # The actor and the error of a recent failure.
  }

  struct LongTurn {
    text @0 :Text;            # The method and its actor.
    milliseconds @1 :UInt64;  # For about how long the method has been running.
  }

  struct Stalled {
    shard @0 :UInt32;
    milliseconds @1 :UInt64;  # For how long the shard has answered no call, although calls wait.
  }

  struct Type {
    id @0 :UInt64;           # Id of the Cap'n Proto interface.
    name @1 :Text;
  }

  struct Member {
    name @0 :Text;
    state @1 :Text;     # State of the node according to gossip: alive, suspect, down, left.
    address @2 :Text;
    trouble @3 :Text;   # Why the member gets no work although it runs, or empty. The text continues
                        # a sentence that begins with the member's name.
  }
}
