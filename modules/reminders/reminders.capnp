# The row in which an actor keeps its reminders.

@0xc6b1f0d27e93a458;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire");

struct Reminders {
  # Reminders has all reminders of one actor. The times are wall-clock times, in nanoseconds since
  # 1970. So they mean the same on every node, as far as the clocks agree.

  list @0 :List(Reminder);  # At most 64, sorted by name.

  struct Reminder {
    name @0 :Data;       # 1 to 256 bytes.
    due @1 :Int64;       # The next time at which the reminder must run.
    every @2 :Int64;     # The period in nanoseconds. 0: due only once.
    catchUp @3 :CatchUp;
    skipped @4 :UInt64;  # How many due times were skipped since the reminder last ran.
    setBy @5 :UInt64;    # Number of the turn (run of a method) that set the reminder.
    reckoned @6 :Int64;  # When `due` was calculated, the wall clock showed at least this time. If a
                         # clock later shows a much earlier time, the first clock was ahead
                         # (docs/protocol.md P6.13). 0: `due` was not calculated.

    # A reminder that follows a calendar has these fields, and no period.
    cron @7 :Text;
    timeZone @8 :Text;    # A name of the IANA database.
    utcOffset @9 :Int32;  # Of that zone at `due`, in seconds, as the calculating node knew it.
    served @10 :Int64;    # The last due time that has run, or 0.

    # A reminder that has failed waits before it runs again, the longer the more often it has.
    failures @11 :UInt32;  # Since it has last succeeded.
    failedAt @12 :Int64;
  }
  enum CatchUp {  # Says what happens to due times that passed while no primary served the shard.
    skip @0;
    once @1;
    all @2;
  }
}
