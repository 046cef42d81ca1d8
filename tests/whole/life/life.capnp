# The actors of a payment service (service.h).
@0xe3a94c17b60d5f82;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::life");
using Troupe = import "/troupe/actors/troupe.capnp";

enum Way {
  # How the service makes a payment. Those with "slip" have a mistake in their code.

  # ---- By a method of a Clerk
  awaited @0;
  oneWay @1;
  transaction @2;
  reminder @3;
  notice @4;
  topic @5;
  request @6;
  slipUnawaitedAlone @7;
  slipUnawaitedAfterEffect @8;
  slipUnawaitedHelper @9;
  slipUnawaitedRequest @10;
  slipUnawaitedInTransaction @11;
  slipForgottenGet @12;
  slipSelfErasure @13;
  slipOtherReplay @14;

  # ---- By a workflow of an Order
  orderByCall @15;
  orderByChild @16;
  orderByRequest @17;
  orderByOffload @18;
  slipOrderUnawaited @19;
  slipOrderSettled @20;
}

struct Payment {
  name @0 :Text;  # Such as "#0017". No name is a part of another one.
  way @1 :Way;
  payer @2 :Text;  # The key of an Account.
  payee @3 :Text;  # The same, or kProvider.
  cents @4 :Int64;
}

struct Refused { payment @0 :Text; }

interface Bookings $Troupe.actor() {
  book @0 (payment :Text, cents :Int64) -> () $Troupe.throws(["Refused"]);
  # book() is not idempotent, so a second call shows.
}

interface Account extends(Bookings) $Troupe.actor(state = "AccountState") {
  open @0 () -> ();  # Subscribes to the topic whose name is its key.
  send @1 (payment :Payment) -> () $Troupe.throws(["Refused"]);  # Debits, and tells the payee.
  show @2 () -> (bookings :List(Booking)) $Troupe.readOnly;
  revoke @3 (payment :Text) -> () $Troupe.throws(["Refused"]);  # Undoes what it has of a payment.
  adjust @4 (payment :Text, cents :Int64, dryRun :Bool) -> ();  # The first release lacks dryRun.
}
struct FirstAdjustParams { payment @0 :Text; cents @1 :Int64; }
struct AccountState { bookings @0 :List(Booking); }
struct Booking {
  payment @0 :Text;
  cents @1 :Int64;
}

interface Clerk $Troupe.actor(state = "ClerkState") {
  # The key of a clerk or an order begins with the name of its one payment.

  pay @0 (payment :Payment) -> (accepted :Bool) $Troupe.throws(["Refused"]);
  credit @1 (payment :Payment) -> ();
  close @2 () -> ();                  # Erases the clerk.
  closeLater @3 (seconds :UInt32) -> ();
}
struct ClerkState { payment @0 :Payment; }

interface Order $Troupe.actor(state = "OrderState") {
  buy @0 (id :Text, payment :Payment) -> () $Troupe.workflow;
  deliver @1 (id :Text, payment :Payment) -> () $Troupe.workflow;  # The child of buy().
  approve @2 (id :Text) -> () $Troupe.signal;
  close @3 () -> ();  # Erases the order.
}
struct OrderState { steps @0 :UInt32; }
