@0xe8d41c07b2f6395a;
# Test accounts that pay each other by one-way calls (Tell()), whose answers nobody waits for.

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe");
using Troupe = import "/troupe/actors/troupe.capnp";

interface Giro $Troupe.actor(state = "GiroState") {
  pay @0 (to :List(Text), amount :UInt64) -> (payments :UInt64);
  # pay() sends the amount to each account in `to` by a one-way call of receive(), and counts the
  # payments.

  receive @1 (from :Text, number :UInt64, amount :UInt64) -> ();
  # receive() gets a `number` that rises by one with each payment from this payer to this payee.

  payAndFail @2 (to :Text) -> ();
  payAndLeave @3 (to :Text, erase :Bool) -> ();

  look @4 () -> (balance :Int64, paid :UInt64, outOfOrder :UInt64) $Troupe.readOnly;
}

struct GiroState {
  balance @0 :Int64;
  paid @1 :UInt64;
  outOfOrder @2 :UInt64;
  payees @3 :List(Numbered);
  payers @4 :List(Numbered);

  struct Numbered {
    name @0 :Text;
    number @1 :UInt64;
  }
}
