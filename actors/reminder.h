// Reminder: an actor's request to be called at a certain wall-clock time. DueReminder: what the
// actor gets when that time has come.
//
// Plain values. Actors set reminders by ActorContext::SetReminder(). ReminderTable
// (state/reminder_table.h) stores the reminders of an actor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/time/time.h"

namespace troupe {

// The most reminders that an actor can have. The limit is low, because each change of a reminder
// replicates all reminders of the actor.
inline constexpr size_t kRemindersMax = 64;
inline constexpr size_t kReminderNameBytesMax = 256;
// The shortest period of a reminder. Shorter periods would cost too much, because each time that a
// reminder has run, its next due time is replicated.
inline constexpr absl::Duration kReminderPeriodMin = absl::Seconds(1);
// With CatchUp::kAll, OnReminder() runs for at most this many missed due times: the latest ones.
// Earlier due times are skipped.
inline constexpr uint64_t kCatchUpMax = 1000;

// What happens to due times that passed while no node could run OnReminder(). A due time counts as
// missed only when the next due time has passed, too. Before that, OnReminder() still runs for it,
// but late.
enum class CatchUp : uint8_t {
  kSkip,  // OnReminder() does not run for missed due times, but at the next due time.
  kOnce,  // OnReminder() runs once for all missed due times together.
  kAll,   // OnReminder() runs once for each missed due time, in order. Limit: kCatchUpMax.
};

struct Reminder {
  std::string name;
  absl::Time due;                               // The next due time.
  absl::Duration every = absl::ZeroDuration();  // Zero: due only once.
  CatchUp catch_up = CatchUp::kOnce;
  uint64_t skipped = 0;  // How many due times were skipped since OnReminder() last succeeded.
  // Number of the turn (run of a method) that set this reminder. Changes if the reminder is set
  // again.
  uint64_t set_by = 0;
  // The wall-clock time at which `due` was calculated, or an earlier time. If the clock later shows
  // a much earlier time than this, the clock must have been ahead during the calculation, and `due`
  // is recalculated. The value UnixEpoch() means that `due` is a fixed time, which is never
  // recalculated.
  absl::Time reckoned = absl::UnixEpoch();

  friend bool operator==(const Reminder&, const Reminder&) = default;
};

// What an actor gets when a reminder is due: the argument of OnReminder().
struct DueReminder {
  std::string name;
  // The due time for which OnReminder() runs. If OnReminder() runs once for several missed due
  // times (CatchUp::kOnce), `due` is the latest of them.
  absl::Time due;
  uint64_t missed = 0;  // How many due times were skipped since OnReminder() last succeeded.
};

}  // namespace troupe
