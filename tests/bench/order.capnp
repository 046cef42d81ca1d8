# Durable actors that wait for a long time, for the benchmark `state`.

@0xa9d5f31c7e804b62;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Order $Troupe.actor(state = "OrderState") $Troupe.durable {
  place @0 (number :UInt64) -> ();  # Every tenth order also sets a reminder for next month.
  amend @1 () -> (number :UInt64);
}
struct OrderState {
  number @0 :UInt64;
  amended @1 :UInt64;
  items @2 :Data;
}
