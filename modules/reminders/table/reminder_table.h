// ReminderTable: the reminders of one actor. A reminder wakes the actor at a time that the actor
// has chosen, even if its object in memory or its node is gone by then.
//
// Reads no clock, and no files but those of time zones. Not thread-safe. Part of the actor's
// replicated state: if a turn (run of a method) changes the table, the new table is replicated
// together with the other changes of the turn. When OnReminder() has run, the reminder gets its
// next due time, which is replicated together with the changes that OnReminder() has made
// (docs/protocol.md P6.13). Times are wall-clock times in whole nanoseconds, so they mean the same
// on all replicas, as far as the clocks agree.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "troupe/reminders/calendar/calendar.h"
#include "troupe/reminders/reminders.h"

namespace troupe {

struct Reminder {
  std::string name;
  absl::Time due;                               // The next due time.
  absl::Duration every = absl::ZeroDuration();  // Zero: due only once, or by `cron`.
  CatchUp catch_up = CatchUp::kOnce;
  uint64_t skipped = 0;  // How many due times were skipped since OnReminder() last succeeded.
  // Number of the turn (run of a method) that set this reminder. Changes if the reminder is set
  // again, but not by Reschedule().
  uint64_t set_by = 0;
  // The wall-clock time at which `due` was calculated, or an earlier time. If the clock later shows
  // a much earlier time than this, the clock must have been ahead during the calculation, and `due`
  // is recalculated. The value UnixEpoch() means that `due` is a fixed time, which is never
  // recalculated.
  absl::Time reckoned = absl::UnixEpoch();

  // Only for a reminder that follows a calendar.
  std::string cron = {};
  std::string time_zone = {};
  int32_t utc_offset_s = 0;               // Of the zone at `due`. See CalendarTime.
  absl::Time served = absl::UnixEpoch();  // The last due time that has run, or counts so.

  // A reminder that has failed backs off, while the actor goes on with its other work.
  uint32_t failures = 0;  // Since it has last succeeded.
  absl::Time failed_at = absl::UnixEpoch();
  bool repeats() const { return every != absl::ZeroDuration() || !cron.empty(); }
  absl::Time NextAttempt() const;  // `due`, or later after a failure.

  friend bool operator==(const Reminder&, const Reminder&) = default;
};

class ReminderTable {
 public:
  using List = std::vector<Reminder>;            // Sorted by name.
  using Snapshot = std::shared_ptr<const List>;  // Null or empty if there are no reminders.

  ReminderTable() = default;
  explicit ReminderTable(Snapshot list) : list_(std::move(list)) {}

  // The table as a row (reminders.capnp). Decode() throws kj::Exception if it is malformed.
  std::string Encode() const;
  static ReminderTable Decode(const std::string& row);

  // Adds a reminder, or replaces the one of the same name. Errors: InvalidArgument,
  // ResourceExhausted. Each names the limit.
  absl::Status Set(Reminder reminder);
  // Like Set(), for a reminder with `cron`, which is first due after `reckoned`. Also returns
  // NotFound if this node does not know the time zone.
  absl::Status SetByCalendar(Reminder reminder);
  // Gives a reminder that repeats the period or calendar of `wanted`. Its next due time follows
  // from the last one that was served, and may have passed. Errors: as of SetByCalendar().
  absl::Status Reschedule(Reminder wanted);
  bool Cancel(std::string_view name);  // Returns false if there was none.

  // Returns the reminder, or null if there is none. The result is valid until the table changes.
  const Reminder* Find(std::string_view name) const;
  WakeTime NextWake() const;

  // A reminder that is due, as returned by Due().
  struct Firing {
    DueReminder told;
    // The due time that is stored in the table. It is earlier than `told.due`, the due time passed
    // to OnReminder(), if missed due times are skipped.
    absl::Time since;
    uint64_t set_by = 0;
    // The due time after `told.due`. It is chosen before the turn, so that a replay ends in the
    // same way on a node that has other rules for the time zone.
    CalendarTime next = {};
  };
  std::optional<Firing> Due(absl::Time now) const;
  // For reminders with CatchUp::kSkip: skips due times that were missed. Returns true if something
  // changed.
  bool SkipMissed(absl::Time now);
  // Corrects due times that were calculated while a clock was ahead, that is, showed a much later
  // time than `now`. The new due times are after `now`, and count as set by the turn `set_by`.
  // Returns true if something changed.
  bool TurnBack(absl::Time now, uint64_t set_by);
  // Called when OnReminder() has run. Moves the reminder to its next due time, or removes it if it
  // does not repeat. Does nothing if the reminder was set again or cancelled meanwhile.
  void Advance(const Firing& served);
  // Puts off the next attempt of a reminder that has failed for the `failures`th time in a row.
  void BackOff(std::string_view name, uint32_t failures, absl::Time now);

  // Returns the present list. This list never changes, because the table makes a copy for each
  // change.
  const Snapshot& snapshot() const { return list_; }

 private:
  List Copy() const { return list_ == nullptr ? List() : *list_; }
  void Take(List list);

  Snapshot list_;
};

}  // namespace troupe
