# The actor with which the tests of versions store and check data. The files in released/ were
# written with this schema, so it may only change as docs/guide/schemas.md allows.
@0xc94d7e1b60a3f528;
using Troupe = import "/troupe/actors/troupe.capnp";

interface Bell $Troupe.actor() {
  ring @0 () -> ();
}

interface Keeper extends(Bell) $Troupe.actor(state = "KeeperState") {
  read @0 () -> (state :KeeperState, entries :UInt64, shelved :UInt64) $Troupe.readOnly;
  # `entries` and `shelved` are the sums of the values in the two maps.

  add @1 () -> (count :UInt64);
  step @2 () -> (count :UInt64);
  # Like add(), and also reaches KEY.called, KEY.told, KEY.left, KEY.right and KEY.subscriber: by a
  # call, a one-way call, a transaction and a topic.
  subscribe @3 (topic :Text) -> ();
  setText @4 (text :Text) -> ();

  leaveOpen @5 () -> ();
  # Leaves work unfinished: reminders, a watch, a dead letter, a method that waits after an effect,
  # and one-way calls behind that method.
  waitForGate @6 () -> ();  # Adds to KEY.effect, and then waits until KEY.gate has a count.
  fail @7 () -> ();
  erase @8 () -> ();

  order @9 (id :Text, amount :UInt64) -> (total :UInt64) $Troupe.workflow;
  approve @10 (id :Text, extra :UInt64) -> () $Troupe.signal;
}

struct KeeperState $Troupe.index(by = "ticks", order = "count") {
  count @0 :UInt64;
  text @1 :Text;
  ticks @2 :UInt64;
  notices @3 :UInt64;
}
