# Ledgers: test actors whose state is the list of all entries that were added to them, in order.
@0xd2f09c4b7a6e8135;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::sim");
using Troupe = import "/troupe/actors/troupe.capnp";

struct Page {
  # The state of a ledger, as callers see it.
  length @0 :UInt64;
  hash @1 :UInt64;         # Hash of all entries, in order.
  doubled @2 :Bool;        # True if the ledger has any entry twice.
  open @3 :Bool;           # True while linger() waits for an answer. Callers must never see true.
}

interface Ledger {
  append @0 (entry :UInt64) -> (page :Page);
  read @1 () -> (page :Page) $Troupe.readOnly;
  relay @2 (entry :UInt64, to :Text) -> (page :Page, theirs :Page);
  # relay() appends the entry to this ledger, and makes the ledger `to` append it, too.
  linger @3 (entry :UInt64, to :Text) -> (page :Page);
  # linger() sets `open`, reads the ledger `to`, clears `open` and appends the entry.
  fail @4 (entry :UInt64) -> ();
  # fail() appends the entry and throws.
}

struct LedgerState {
  entries @0 :List(UInt64);
  open @1 :Bool;
}
