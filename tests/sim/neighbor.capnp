# A test counter that calls other counters, mostly in its own shard.
@0xd7c3a91f5be04286;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Neighbor $Troupe.actor(state = "NeighborState") {
  add @0 (by :UInt64) -> (value :UInt64);
  look @1 (how :Text) -> (value :UInt64) $Troupe.readOnly;
  # If `how` is "slowly", look() waits for a second. If `how` is "fail", look() fails.
  addMany @2 (to :Text, times :UInt64) -> (value :UInt64);
  pass @3 (to :Text, report :Text) -> ();
  # pass() adds 1 to `to`, and then adds the new value of `to` to `report`.
  peek @4 (at :Text, how :Text, report :Text) -> (value :UInt64) $Troupe.readOnly;
  # peek() calls look() of `at`, with a deadline of 500 ms if `how` is "hastily". Then it shows
  # the value to `report`, unless `report` is empty.
  addAndLook @5 (to :Text) -> (value :UInt64);
  # addAndLook() calls slowAdd() and look() of `to`, and only then waits for both answers.
  slowAdd @6 () -> ();
  descend @7 (depth :UInt64) -> (value :UInt64) $Troupe.readOnly;
  # descend() reads a chain of `depth` actors of one shard, each of which calls the next.
  tellMany @8 (to :Text, times :UInt64) -> ();
  take @9 (number :UInt64) -> ();
  bounce @10 (to :Text) -> ();
  # bounce() tells `to` to bounce back, without end.
  fillMany @11 (count :UInt64, bytes :UInt64) -> ();
  # fillMany() calls fill() of `count` actors of its shard, one after the other.
  fill @12 (bytes :UInt64) -> ();
  tellEach @13 (prefix :Text, count :UInt64) -> ();
  # tellEach() tells take(1) to `count` actors, whose keys begin with `prefix`.
  reportSlowly @14 (to :Text) -> ();
  # reportSlowly() adds the actor's value to `to`. It waits for a second before and after this call.
  addAndReport @15 (to :Text, report :Text) -> ();
  # addAndReport() adds 1 to `to`, waits for 3 s, and then calls reportSlowly(report) of `to`.
  race @16 (slow :Text, fast :Text, report :Text) -> ();
  # race() calls slowAdd() of `slow` and add() of `fast`. It adds 1 to `report` if `slow` answers
  # first, else 2. Then it waits for a second.
  lookAndAdd @17 (to :Text) -> (value :UInt64);  # Makes both calls before it waits for look().

  raceBackwards @18 (first :Text, second :Text, report :Text) -> ();
  # Like race(), but calls add() of both, and begins to wait for `second` before `first`.

  addIfZero @19 (to :Text) -> (added :Bool);  # Checks by look(), and at the end waits for a second.

  addOrGiveUp @20 (to :Text, report :Text) -> ();
  # Gives take() of `to` 300 ms. Adds 1 to `report` if it answers, else 2, and waits 3 s.

  lookAndSend @21 (at :Text) -> ();  # Sends the value to a service, which takes a second.
}

struct NeighborState {
  value @0 :UInt64;
  filler @1 :Data;
}
