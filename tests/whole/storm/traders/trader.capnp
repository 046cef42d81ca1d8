# Traders: test actors that use Tell(), transactions, topics, watches and call cycles.
@0xa4f7c1902e6db835;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::sim");
using Troupe = import "/troupe/actors/troupe.capnp";
using Topics = import "/troupe/patterns/topic.capnp";

interface Bulletin extends(Topics.Listener) $Troupe.actor() {
  item @0 (from :Text, number :UInt64, padding :Text) -> ();
  # item() takes an item of the topic from the publisher `from`, who numbers its items 1, 2, 3, ...
}

interface Trader extends(Bulletin) $Troupe.actor(state = "TraderState") {
  pay @0 (to :Text, also :Text, how :Text) -> (paid :UInt64);
  # pay() sends a payment to `to` and `also` with Tell(). If `how` is "fail", pay() then throws. If
  # `how` is "leave", the actor then asks to be deactivated.
  receive @1 (from :Text, number :UInt64) -> ();
  # receive() takes a payment. Each payer numbers its payments to this payee 1, 2, 3, ...

  move @2 (deal :UInt64, amount :Int64, note :Text) -> ();
  # move() adds `amount` to the cash, as part of a transaction. `note` is a trader that then gets a
  # call about the deal, or empty.
  note @3 (deal :UInt64) -> ();
  broker @4 (deal :UInt64, from :Text, to :Text, amount :Int64) -> ();
  # broker() makes this actor begin a transaction. All other transactions are begun by clients.

  step @5 (entry :UInt64, to :Text, at :Text, how :Text) -> ();
  # step() notes that the entry has begun, pays `to`, reads the state of the trader `at`, and notes
  # that the entry has ended. If `how` is "fail early" or "fail late", step() fails before or after
  # the read.
  tour @6 (entry :UInt64, to :Text) -> ();
  # tour() notes that the entry has begun, and calls visit() of `to`, which calls mark() of this
  # trader. Then tour() notes that the entry has ended.
  visit @7 (entry :UInt64, back :Text, place :UInt64) -> ();
  # visit() calls mark() of `back`, which is a call cycle, and ignores the error. It does not use
  # `place`. The caller passes the number of entries that it has begun as `place`, so that the
  # arguments of the call depend on the caller's state.
  mark @8 (entry :UInt64) -> ();  # Must never run.

  announce @9 (topic :Text, items :UInt32) -> (announced :UInt64);
  # announce() publishes `items` items to the topic, with Tell().

  watch @10 (who :Text, how :Text) -> (serial :UInt64, fresh :Bool);
  # watch() begins to watch the trader `who` and calls greet() of `who`. If this trader watches
  # `who` already, nothing changes and `fresh` is false. But if `how` is "anew", the old watch ends
  # and a new one begins.
  watchNode @11 (name :Text) -> (serial :UInt64, fresh :Bool);
  greet @12 (from :Text, serial :UInt64) -> ();
  # greet() tells this actor that the trader `from` has begun to watch it.
  end @13 (how :Text) -> (guests :List(Guest) $Troupe.reader);
  # end() erases the actor itself. `guests` are the watchers that must get a notice. If `how` is
  # "fail", end() then throws.

  show @14 () -> (state :TraderState $Troupe.reader) $Troupe.readOnly;
}

struct Guest {
  name @0 :Text;
  serial @1 :UInt64;
}

struct TraderState {
  cash @0 :Int64;            # The trader's money. Deals change it.
  deals @1 :List(UInt64);
  brokered @2 :List(UInt64);
  notes @3 :List(UInt64);    # Deals that other traders have reported to this one.
  sent @4 :List(Guest);      # Number of payments to each payee.
  received @5 :List(Guest);  # Number of payments from each payer.
  begun @6 :List(UInt64);
  ended @7 :List(UInt64);
  announced @8 :UInt64;
  items @9 :List(Guest);    # Items read from the topic, in order.
  watches @10 :List(Guest);  # Watched actors and nodes. A notice removes its entry.
  dropped @11 :List(Guest);  # Watches that the trader has ended itself.
  notices @12 :List(Guest);
  serial @13 :UInt64;        # Number of the newest watch.
  guests @14 :List(Guest);
  wrong @15 :Text;           # An error that the trader has noticed in its own behavior, or empty.
}
