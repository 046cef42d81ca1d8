# Actors that call each other, for the benchmarks inside, growth and instructions. The
# client calls a Driver, and the Driver calls a Target many times.

@0xe1f7a3b2c4d59681;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Bell $Troupe.actor() {
  # A Bell is an observer in the client, or a child of a Driver.
  ring @0 () -> ();
}

interface Target $Troupe.actor(state = "TargetState") {
  add @0 (by :UInt64) -> (value :UInt64);
  look @1 () -> (value :UInt64) $Troupe.readOnly;
  take @2 (by :UInt64) -> ();         # Like add, but for one-way calls and topics.
  write @3 (data :Data) -> stream;    # Adds the size of the data to the value.
  ring @4 (bell :Bell) -> ();         # Rings the bell by a one-way call.
  hold @5 (bell :Bell) -> ();         # Rings the bell, and runs nothing else until it answers.
  erase @6 () -> ();
}
struct TargetState { value @0 :UInt64; }

interface Driver $Troupe.actor(state = "DriverState") {
  looks @0 (target :Target, count :UInt64) -> ();
  adds @1 (target :Target, count :UInt64, width :UInt64) -> ();  # Keeps `width` calls open.

  tells @2 (target :Target, count :UInt64, bell :Bell) -> ();
  # tells() makes `count` one-way calls. Unless `bell` is empty, the target rings it after the
  # last one.

  raise @3 (children :UInt64) -> ();  # Starts children, calls each of them once, and ends them.

  watch @4 (target :Target) -> ();
  # watch() watches the target, and then adds 1 to it, so the client sees that the watch has begun.

  notices @5 () -> (count :UInt64) $Troupe.readOnly;  # Fails if a watch was refused.

  spreads @6 (prefix :Text, count :UInt64) -> ();
  # spreads() adds 1 to `count` targets at the same time. Their keys begin with `prefix`.
}
struct DriverState {
  notices @0 :UInt64;
  refusal @1 :Text;
}

interface Heavy $Troupe.actor(state = "HeavyState") {
  # A Heavy actor has a large state, of which add() changes only eight bytes.
  fill @0 (bytes :UInt64) -> ();
  add @1 (by :UInt64) -> (value :UInt64);
}
struct HeavyState {
  value @0 :UInt64;
  ballast @1 :Data;
}
