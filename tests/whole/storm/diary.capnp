# Diaries: test actors that set reminders for themselves. They are often deactivated or erased, and
# often fail.
@0xb6e1d80c3f5a7942;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::sim");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Diary {
  add @0 (by :UInt64, parting :Bool, client :Text, order :UInt64) -> (value :UInt64, wrong :Text);
  # add() adds `by` to the value. If `parting` is true, the diary also asks to be deactivated. Each
  # client passes a higher `order` in each further add().
  look @1 () -> (value :UInt64, wrong :Text) $Troupe.readOnly;
  # look() returns the value. `wrong` is an error that the diary has noticed in its own behavior;
  # empty if there is none.
  erase @2 () -> ();
  fail @3 (by :UInt64) -> ();
  # fail() adds `by` to the value and throws.
  ring @4 (diary :Text, due :Int64) -> ();
  # When a diary handles a reminder, it calls ring() of the actor "tower" with the time at which the
  # reminder was due.
  tell @5 () -> (state :DiaryState) $Troupe.readOnly;
}

struct DiaryState {
  value @0 :UInt64;
  served @1 :List(Int64);  # Due times of the handled reminders, in nanoseconds since 1970.
  rung @2 :List(Ring);     # The received calls of ring(). Only the actor "tower" gets such calls.
  ticked @3 :UInt64;
  parted @4 :UInt64;
  wrong @5 :Text;
  orders @6 :List(Order);  # The highest `order` that each client has passed to add().

  struct Order {
    client @0 :Text;
    order @1 :UInt64;
  }

  struct Ring {
    diary @0 :Text;
    due @1 :Int64;
  }
}
