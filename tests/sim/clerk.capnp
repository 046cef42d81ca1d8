# A test actor for timers, reminders, idle objects and failures.
@0x8f5a1d3c7e9b2046;

using Troupe = import "/troupe/actors/troupe.capnp";

interface Clerk $Troupe.actor(state = "ClerkState") {
  add @0 (by :UInt64) -> (value :UInt64);
  look @1 () -> (state :ClerkState $Troupe.reader, ticks :UInt64, object :UInt64) $Troupe.readOnly;
  # In the results of look(), `object` is the number of the current actor object, and `ticks` says
  # how often the timers of this object have fired.
  remind @2 (name :Text, afterMs :UInt64, everyMs :UInt64, catchUp :UInt16) -> ();
  forget @3 (name :Text) -> (known :Bool);
  tick @4 (everyMs :UInt64, keepsActive :Bool, holdMs :UInt64) -> ();
  # tick() starts a timer, which replaces the previous one. Each time the timer fires, its function
  # makes `holdMs` calls to another actor, so that the function takes some time.
  stopTicking @5 () -> ();
  deactivate @6 (by :UInt64) -> ();
  # deactivate() adds `by` to the value, then deactivates the actor.
  erase @7 () -> ();
  fail @8 (by :UInt64) -> ();
  # fail() adds `by` to the value, then throws.
  addLater @9 (by :UInt64, afterMs :UInt64) -> (value :UInt64);
  dream @10 () -> () $Troupe.readOnly;
  # dream() never answers.
  doze @11 (by :UInt64) -> ();
  # doze() adds `by` to the value, then sleeps for a year.
}

struct ClerkState {
  value @0 :UInt64;
  ticked @1 :UInt64;
  served @2 :List(Served);
  missed @3 :UInt64;

  struct Served {
    name @0 :Text;
    due @1 :Int64;  # In milliseconds since 1970.
  }
}
