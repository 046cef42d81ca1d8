# TaskBag: the actor behind a troupe::Bag (bag.h). Its key is the name of the bag.
#
# The methods do not throw if a caller makes a mistake, because a failed turn makes the actor load
# its state again. They answer with a `refusal`, which is empty if all is well.

@0xa73a01200328bae3;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::compute");
using Troupe = import "/troupe/actors/troupe.capnp";

interface TaskBag $Troupe.actor(state = "TaskBagState") {
  # A large answer is not kept, so a call that is retried after a failover may fail with ResultGone.
  # next(), results(), work() and volunteer() do no harm if they run twice: just call them again.

  # ---- For the program that drives the bag

  open @0 (id :UInt64, options :Data) -> (refusal :Text);
  # `options` is a packed BagSettings. `id` is random and not 0. It tells this bag from earlier bags
  # of the same name.
  add @1 (first :UInt64, inputs :List(Data) $Troupe.reader, same :UInt8) -> (refusal :Text);
  # `same` is a SameInput (bag.h). The bag refuses an input that differs from that of a known task.
  next @2 (cursor :UInt64, watcher :BagWatcher) -> BagEnds;
  # Returns ended tasks in the order of their ends. If the caller has to wait, the bag calls
  # `watcher` once, when the next task ends. A failover may lose this call.
  results @3 (first :UInt64, count :UInt64, watcher :BagWatcher) -> BagEnds;
  # Like next(), but returns the tasks from `first` on, up to the first task that has not ended.
  failures @4 (first :UInt64) -> BagEnds $Troupe.readOnly;
  status @5 () -> BagFigures $Troupe.readOnly;
  cancel @9 (first :UInt64, count :UInt64) -> (refusal :Text, passed :UInt64);
  # Deals with the first `passed` of the `count` numbers. The caller asks again for the others.
  erase @6 () -> ();

  # ---- For workers. There are two methods, so that permissions can allow only the second one.

  work @7 BagReport -> BagOrders;       # For nodes.
  volunteer @8 BagReport -> BagOrders;  # For volunteers.
}

interface BagWatcher $Troupe.actor() {
  changed @0 () -> ();
}

struct BagSettings {  # See BagOptions.
  function @0 :Data;
  common @1 :Data;
  workers @2 :UInt8;
  votes @3 :Int32;
  tries @4 :Int32;
  secondCopies @5 :Bool;
  volunteerSilenceNanos @6 :Int64;
  timeLimitNanos @7 :Int64 = 0x7fffffffffffffff;  # The default means no limit.
}

struct BagEnd {  # See TaskEnd.
  number @0 :UInt64;
  failed @1 :Bool;
  result @2 :Data;
  error @3 :Data;
  tries @4 :Int32;
  workers @5 :List(Data);
}

struct BagEnds $Troupe.reader {
  refusal @0 :Text;
  ends @1 :List(BagEnd);
  wait @2 :Bool;  # True if `ends` is empty only because tasks have not ended yet.
}

struct BagFigures $Troupe.reader {  # See BagStatus.
  refusal @0 :Text;
  tasks @1 :UInt64;
  done @2 :UInt64;
  failed @3 :UInt64;
  running @4 :UInt64;
  workers @5 :UInt64;
  setAside @6 :List(Data);
}

struct BagReport $Troupe.reader {  # See WorkerReport (bag_messages.h).
  name @0 :Data;
  session @1 :UInt64;
  bag @2 :UInt64;
  held @3 :List(UInt64);
  finished @4 :List(Finished);
  more @5 :UInt32;
  nodes @6 :UInt32;
  leaving @7 :Bool;
  struct Finished {
    ticket @0 :UInt64;
    kind @1 :UInt8;
    bytes @2 :Data;
  }
}

struct BagOrders $Troupe.reader {  # See WorkerOrders (bag_messages.h).
  refusal @0 :Text;
  bag @1 :UInt64;
  function @2 :Data;
  common @3 :Data;
  tasks @4 :List(Given);
  dropped @5 :List(UInt64);
  askAgainMillis @6 :UInt32;
  timeLimitNanos @7 :Int64;  # As in BagSettings.
  struct Given {
    ticket @0 :UInt64;
    number @1 :UInt64;
    input @2 :Data;
  }
}

# ---- The state. All that grows is in StateMaps, as packed messages. See bag_tables.h.

struct TaskBagState {
  id @0 :UInt64;
  tasks @1 :UInt64;
  ended @2 :UInt64;
  counter @3 :UInt64;
  typicalNanos @4 :Int64;
  listed @5 :Bool;
}

struct BagTask {
  input @0 :Data;
  runs @1 :List(Run);
  error @2 :Data;
  queued @3 :UInt64;
  end @4 :BagEnd;
  inputSum @5 :UInt64;
  struct Run {
    worker @0 :Data;
    volunteer @1 :Bool;
    kind @2 :UInt8;
    digest @3 :Data;
  }
}

struct BagWorkerRecord {
  name @0 :Data;
  volunteer @1 :Bool;
  session @2 :UInt64;
  cursor @3 :UInt64;
  leases @4 :List(Lease);
  struct Lease {
    ticket @0 :UInt64;
    number @1 :UInt64;
    inputBytes @2 :UInt32;
  }
}

struct BagNumbers {
  numbers @0 :List(UInt64);
}
