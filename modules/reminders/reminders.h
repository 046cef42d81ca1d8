// Reminders: wake an actor at a wall-clock time, even if its object or its node is gone by then.
//
//   class OrderActor final : public Order::Actor, public troupe::WithReminders {
//     Task<void> Place() override { SetReminder(context(), "pay", {.after = absl::Hours(1)}); ... }
//     Task<void> OnReminder(const troupe::DueReminder& reminder) override { ... }
//   };
//
//   SetReminder(context(), "report", {.cron = "30 9 * * MON-FRI", .time_zone = "Europe/Berlin"});
//
// Reminders are part of the actor's state: they are set, moved and cancelled together with the
// other changes of a turn. See docs/guide/time.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/module.h"
#include "troupe/actors/shows_rows.h"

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

// What an actor gets when a reminder is due: the argument of OnReminder().
struct DueReminder {
  std::string name;
  // The due time for which OnReminder() runs. If OnReminder() runs once for several missed due
  // times (CatchUp::kOnce), `due` is the latest of them.
  absl::Time due;
  uint64_t missed = 0;  // How many due times were skipped since OnReminder() last succeeded.
};

// Says when a reminder is due: at the time `at`, when the time `after` has passed, or by the
// calendar `cron`. Set at most one of them. With none, it is first due one period from now.
//
// Without `at` and `after`, SetReminder() changes nothing if the actor already has a reminder with
// the same name and equal options. If that one repeats by another schedule, the new schedule counts
// from the last due time that was served, so that no run is skipped or doubled.
struct ReminderOptions {
  std::optional<absl::Time> at = std::nullopt;  // Wall-clock time. A past time is due at once.
  std::optional<absl::Duration> after = std::nullopt;
  // The period, at least kReminderPeriodMin. Zero: the reminder is due only once.
  absl::Duration every = absl::ZeroDuration();
  // In place of a period: minute, hour, day of the month, month and day of the week, as in
  // crontab(5), or a short form such as "@daily". docs/guide/time.md has the whole syntax.
  //
  // If daylight saving time skips a local time, the reminder is due at the moment of the change. If
  // it repeats one, the reminder is due only the first time. But an expression that has every hour
  // just follows the clock, and so keeps its rhythm.
  std::string cron = {};
  // Needed with `cron`: a name of the IANA database, such as "Europe/Berlin", or "UTC".
  std::string time_zone = {};
  CatchUp catch_up = CatchUp::kOnce;
};

// Sets a reminder, or replaces the one with the same name. May only be called within a turn. Throws
// an Error if the options are out of bounds, `cron` is wrong, or this node does not know the zone.
void SetReminder(ActorContext& context, std::string_view name, const ReminderOptions& options);
bool CancelReminder(ActorContext& context, std::string_view name);  // False if it did not exist.

// A second base class for actors that set reminders.
class WithReminders {
 public:
  // Runs as a turn when a reminder is due. `reminder` is valid until the turn ends. If the turn
  // succeeds, the reminder gets its next due time, or is removed if it does not repeat. This is
  // replicated together with the turn's other changes. If the turn fails, OnReminder() runs again
  // later.
  virtual Task<void> OnReminder(const DueReminder& reminder) = 0;

  // Calls OnReminder() of `object`. Rejects if its class is not derived from this one.
  static kj::Promise<void> Remind(ActorBase& object, const DueReminder& reminder);

 protected:
  ~WithReminders() = default;
};

class Reminders final : public Module, public ShowsRows {
 public:
  static constexpr TableId kTable = 2;
  TableId table() const override { return kTable; }
  bool built_in() const override { return true; }
  std::unique_ptr<ActorPart> MakePart(ActorAccess& actor) const override;
  const char* subject() const override { return "reminders"; }
  std::vector<ShownItem> ListItems(ReadRow read) const override;
};

}  // namespace troupe
