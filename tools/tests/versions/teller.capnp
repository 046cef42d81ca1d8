# The actors of teller.cc. The files in released/cluster were written with this schema, so it may
# only change as docs/guide/schemas.md allows.
@0xd3a81f6c52be9047;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Purse $Troupe.actor(state = "Money") {
  # Each piece of work has its own purse KEY, and moves money from there to the purse KEY.to.
  # "The gate" is the purse of that name, and is open once it has money.

  balance @0 () -> (cents :Int64) $Troupe.readOnly;
  add @1 (cents :Int64, memo :Memo) -> ();

  pay @2 (cents :Int64) -> (left :Int64);  # Credits KEY.to, waits for the gate, and debits itself.
  charge @3 (cents :Int64) -> ();          # Pays when the provider has accepted a request.
  collect @4 (cents :Int64) -> ();         # Pays, but fails while the gate is closed.
  remind @5 (cents :Int64) -> ();          # Sets a reminder, which fails while the provider is down.
  trade @6 (cents :Int64, payer :Purse, payee :Purse) -> ();  # By a transaction.
  assign @7 (job :Job, purse :Purse, cents :Int64) -> ();     # Begins a job by a one-way call.

  order @8 (id :Text, cents :Int64) -> (paid :Int64) $Troupe.workflow;
  # Pays, with a compensation of each kind, and waits for a decision.
  decide @9 (id :Text, approved :Bool) -> () $Troupe.signal;
  delegate @10 (id :Text, cents :Int64) -> (paid :Int64) $Troupe.workflow;
  # Awaits its child, an order of KEY.child, and then pays as much.
  invoice @11 (id :Text, cents :Int64) -> (paid :Int64) $Troupe.workflow;
  # Pays when the provider has accepted both a request and an Offload, which run side by side.
}

interface Vault $Troupe.actor(state = "Money") {
  # Only the node n3 hosts this type, so a transaction cannot finish here while n3 is frozen.
  balance @0 () -> (cents :Int64) $Troupe.readOnly;
  add @1 (cents :Int64) -> ();
}

struct Money {
  cents @0 :Int64;
}

struct Memo {
  # Gives the recorded fingerprints of calls a struct, a text and a list to cover.
  text @0 :Text;
  codes @1 :List(UInt32);
}

enum Job {
  pay @0;
  charge @1;
  collect @2;
  trade @3;  # From the purse KEY.payer to the purse "busy".
}
