@0xc7d41e58b39a6f02;
# A test actor with money in its state and in its maps, and with fields of many types.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::sql_test");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Stall $Troupe.actor(state = "StallState") {
  book @0 (cents :Int64, drawer :Text, number :UInt32) -> ();
  # book() adds the cents to the state, to a drawer and to a receipt. It erases what becomes 0.

  stock @1 (receipts :UInt32) -> ();  # Adds so many receipts of 0 cents.
  decorate @2 (partner :Stall) -> ();

  shelve @3 (up :Bool, items :UInt32) -> ();
  # shelve() empties one of two maps, and puts so many items into the other.
}

struct StallState {
  cents @0 :Int64;
  key @1 :Text;
  pin @2 :Text $Troupe.secret;
  serial @3 :UInt64;
  debt @4 :Int64;
  share @5 :Float64;
  open @6 :Bool;
  since @7 :Troupe.Time;
  pause @8 :Troupe.Duration;
  limit @9 :Troupe.Optional(Troupe.BoxedInt64);
  last @10 :Receipt;
  partner @11 :Stall;
  order @12 :List(UInt8);
  tags @13 :List(Text);
}

struct Receipt {
  cents @0 :Int64;
  card @1 :Text $Troupe.secret;
  note @2 :Text;
}
