#include "troupe/reminders/table/reminder_table.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "troupe/reminders/calendar/time_zones.h"
#include "troupe/reminders/reminders.capnp.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/runtime/backoff.h"

namespace troupe {
namespace {

constexpr Backoff kReminderAgain{absl::Milliseconds(100), absl::Minutes(5)};

// A node that lacks the reminder's zone goes on with the zone's last known offset, which is right
// until the clocks change. ReminderPart logs an error then.
Calendar CalendarOf(const Reminder& reminder) {
  const auto zone = FindTimeZone(reminder.time_zone);
  return Calendar(CronExpression::Parse(reminder.cron).value(),
                  zone.ok() ? *zone : absl::FixedTimeZone(reminder.utc_offset_s));
}

// Goes from `due` over at most `steps_max` later due times, but not beyond `until`.
Calendar::Stepped StepFrom(const Reminder& reminder, const CalendarTime& due, absl::Time until,
                           uint64_t steps_max = UINT64_MAX) {
  if (!reminder.repeats() || until < due.at) return {due};
  if (!reminder.cron.empty()) return CalendarOf(reminder).Step(due, until, steps_max);
  absl::Duration rest;
  const int64_t periods = absl::IDivDuration(until - due.at, reminder.every, &rest);
  const uint64_t steps = std::min(static_cast<uint64_t>(periods), steps_max);
  return {{due.at + reminder.every * static_cast<int64_t>(steps)}, steps};
}

CalendarTime DueAfter(const Reminder& reminder, const CalendarTime& due) {
  return StepFrom(reminder, due, absl::InfiniteFuture(), 1).due;
}

CalendarTime DueOf(const Reminder& reminder) { return {reminder.due, reminder.utc_offset_s}; }

void SetDue(Reminder& reminder, const CalendarTime& due) {
  reminder.due = due.at;
  reminder.utc_offset_s = due.utc_offset_s;
}

bool WasAhead(absl::Time reading, absl::Time now) {
  return WakeTime{.reckoned = reading}.Due(now) == now;
}

// Rounds a time to whole nanoseconds. Times are sent and stored with this precision, so all
// replicas have the same table.
absl::Time ToNanos(absl::Time time) { return absl::FromUnixNanos(absl::ToUnixNanos(time)); }

// Corrects a due time that was calculated while the clock was ahead. The reminder waits as long as
// was planned, but counted from `now`. Exception: a periodic reminder whose planned wait was at
// most one period keeps its rhythm. Its due time moves by whole periods to the first such time
// after `now`. A reminder with a calendar asks that again.
void ReckonAnew(Reminder& reminder, absl::Time now) {
  const absl::Duration wait = reminder.due - reminder.reckoned;
  if (!reminder.cron.empty()) {
    SetDue(reminder, CalendarOf(reminder).AfterCorrection(now, reminder.served));
  } else if (reminder.every != absl::ZeroDuration() && wait <= reminder.every) {
    absl::Duration rest;
    (void)absl::IDivDuration(reminder.due - now, reminder.every, &rest);
    reminder.due = now + (rest == absl::ZeroDuration() ? reminder.every : rest);
  } else {
    reminder.due = now + wait;
  }
  reminder.reckoned = now;
}

// Returns true if the time can be sent and stored as nanoseconds since 1970.
bool CanBeSent(absl::Time due) {
  return due >= absl::UnixEpoch() && due < absl::FromUnixSeconds(int64_t{1} << 33);
}

template <typename List>
auto FindIn(List& list, std::string_view name) {
  return std::find_if(list.begin(), list.end(), [&](auto& r) { return r.name == name; });
}

}  // namespace

absl::Time Reminder::NextAttempt() const {
  if (failures == 0) return due;
  // The reminders that one outage has made fail do not all come back at the same moment.
  constexpr uint64_t kSteps = 64;
  const double share = 0.5 + static_cast<double>((set_by + failures) % kSteps) / (2 * kSteps);
  return std::max(due, ToNanos(failed_at + kReminderAgain.Doubled(failures - 1) * share));
}

void ReminderTable::Take(List list) { list_ = std::make_shared<const List>(std::move(list)); }

std::string ReminderTable::Encode() const {
  if (list_ == nullptr || list_->empty()) return "";
  MessageOut<wire::Reminders> out;
  auto list = out->initList(static_cast<unsigned>(list_->size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    const Reminder& from = (*list_)[i];
    list[i].setName(DataOf(from.name));
    list[i].setDue(absl::ToUnixNanos(from.due));
    list[i].setEvery(absl::ToInt64Nanoseconds(from.every));
    list[i].setCatchUp(static_cast<wire::Reminders::CatchUp>(from.catch_up));
    list[i].setSkipped(from.skipped);
    list[i].setSetBy(from.set_by);
    list[i].setReckoned(absl::ToUnixNanos(from.reckoned));
    list[i].setFailures(from.failures);
    list[i].setFailedAt(absl::ToUnixNanos(from.failed_at));
    if (from.cron.empty()) continue;
    list[i].setCron(from.cron.c_str());
    list[i].setTimeZone(from.time_zone.c_str());
    list[i].setUtcOffset(from.utc_offset_s);
    list[i].setServed(absl::ToUnixNanos(from.served));
  }
  return out.ToBytes();
}

ReminderTable ReminderTable::Decode(const std::string& row) {
  const MessageIn<wire::Reminders> in(row);
  KJ_REQUIRE(in->getList().size() <= kRemindersMax, "too many reminders");
  List out;
  for (auto reminder : in->getList()) {
    KJ_REQUIRE(reminder.getName().size() <= kReminderNameBytesMax && reminder.getEvery() >= 0 &&
                   reminder.getCatchUp() <= wire::Reminders::CatchUp::ALL,
               "a reminder of an unknown kind");
    const std::string cron = reminder.getCron().cStr();
    KJ_REQUIRE(cron.empty() || CronExpression::Parse(cron).ok(), "a calendar of an unknown kind");
    out.push_back({TextOf(reminder.getName()), absl::FromUnixNanos(reminder.getDue()),
                   absl::Nanoseconds(reminder.getEvery()),
                   static_cast<CatchUp>(reminder.getCatchUp()), reminder.getSkipped(),
                   reminder.getSetBy(), absl::FromUnixNanos(reminder.getReckoned()), cron,
                   reminder.getTimeZone().cStr(), reminder.getUtcOffset(),
                   absl::FromUnixNanos(reminder.getServed()), reminder.getFailures(),
                   absl::FromUnixNanos(reminder.getFailedAt())});
  }
  return ReminderTable(std::make_shared<const List>(std::move(out)));
}

absl::Status ReminderTable::Set(Reminder reminder) {
  if (reminder.name.empty() || reminder.name.size() > kReminderNameBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("the name of a reminder has ",
                                                   reminder.name.size(), " bytes, expected 1 to ",
                                                   kReminderNameBytesMax));
  }
  if (reminder.every != absl::ZeroDuration() &&
      (reminder.every < kReminderPeriodMin || reminder.every > absl::Hours(24 * 36500))) {
    return absl::InvalidArgumentError(
        absl::StrCat("reminder ", reminder.name, " cannot be due every ",
                     absl::FormatDuration(reminder.every), "; the shortest period is ",
                     absl::FormatDuration(kReminderPeriodMin), ": use a timer instead"));
  }
  if (!CanBeSent(reminder.due)) {
    return absl::InvalidArgumentError(absl::StrCat("reminder ", reminder.name, " cannot be due at ",
                                                   absl::FormatTime(reminder.due),
                                                   ": expected a time from 1970 to 2242"));
  }
  reminder.due = ToNanos(reminder.due);
  reminder.every = absl::Nanoseconds(absl::ToInt64Nanoseconds(reminder.every));
  reminder.reckoned = ToNanos(reminder.reckoned);
  List list = Copy();
  auto at = FindIn(list, reminder.name);
  if (at != list.end()) {
    *at = std::move(reminder);
  } else if (list.size() >= kRemindersMax) {
    return absl::ResourceExhaustedError(absl::StrCat("an actor has at most ", kRemindersMax,
                                                     " reminders: cancel one before ",
                                                     reminder.name, " is set"));
  } else {
    auto after = std::find_if(list.begin(), list.end(),
                              [&](const auto& other) { return other.name > reminder.name; });
    list.insert(after, std::move(reminder));
  }
  Take(std::move(list));
  return absl::OkStatus();
}

absl::Status ReminderTable::SetByCalendar(Reminder reminder) {
  const auto cron = CronExpression::Parse(reminder.cron);
  if (!cron.ok()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "reminder ", reminder.name, " has a wrong cron expression \"",
        absl::CEscape(reminder.cron.substr(0, kCronBytesMax)), "\": ", cron.status().message()));
  }
  const auto zone = FindTimeZone(reminder.time_zone);
  if (!zone.ok()) {
    return absl::NotFoundError(
        absl::StrCat("reminder ", reminder.name, ": ", zone.status().message()));
  }
  SetDue(reminder, Calendar(*cron, *zone).FirstAfter(reminder.reckoned));
  return Set(std::move(reminder));
}

absl::Status ReminderTable::Reschedule(Reminder wanted) {
  const Reminder old = *Find(wanted.name);
  // A first due time that the actor has chosen by `at` or `after` has no run before it.
  const bool is_chosen = old.cron.empty() && old.due != old.reckoned + old.every;
  // `served` is later than `due` if the cluster's clock has been set back.
  const bool has_run = old.served != absl::UnixEpoch() && old.served < old.due;
  const absl::Time last = has_run ? std::max(old.served, old.reckoned) : old.reckoned;
  wanted.set_by = old.set_by;
  wanted.skipped = old.skipped;
  if (wanted.cron.empty()) {
    wanted.due = is_chosen ? old.due : last + wanted.every;
    wanted.reckoned = old.reckoned;
    return Set(std::move(wanted));
  }
  if (old.reckoned != absl::UnixEpoch()) wanted.reckoned = old.reckoned;
  if (absl::Status set = SetByCalendar(wanted); !set.ok() || !has_run) return set;
  const Calendar calendar = CalendarOf(wanted);
  const CalendarTime served = calendar.Corresponding(CalendarOf(old), last);
  SetDue(wanted, calendar.Next(served));
  wanted.served = served.at;
  wanted.reckoned = std::min(old.reckoned, served.at);
  return Set(std::move(wanted));
}

bool ReminderTable::Cancel(std::string_view name) {
  List list = Copy();
  auto at = FindIn(list, name);
  if (at == list.end()) return false;
  list.erase(at);
  Take(std::move(list));
  return true;
}

const Reminder* ReminderTable::Find(std::string_view name) const {
  if (list_ == nullptr) return nullptr;
  auto at = FindIn(*list_, name);
  return at == list_->end() ? nullptr : &*at;
}

WakeTime ReminderTable::NextWake() const {
  WakeTime next;
  if (list_ == nullptr) return next;
  for (const auto& reminder : *list_)
    next.Add({reminder.NextAttempt(), std::max(reminder.reckoned, reminder.failed_at)});
  return next;
}

bool ReminderTable::TurnBack(absl::Time now, uint64_t set_by) {
  if (list_ == nullptr) return false;
  auto ahead = [now](const Reminder& reminder) {
    return WasAhead(std::max(reminder.reckoned, reminder.failed_at), now);
  };
  if (std::none_of(list_->begin(), list_->end(), ahead)) return false;
  List list = Copy();
  for (auto& reminder : list) {
    if (WasAhead(reminder.failed_at, now)) reminder.failed_at = ToNanos(now);
    if (!WasAhead(reminder.reckoned, now)) continue;
    ReckonAnew(reminder, ToNanos(now));
    reminder.set_by = set_by;
  }
  Take(std::move(list));
  return true;
}

std::optional<ReminderTable::Firing> ReminderTable::Due(absl::Time now) const {
  if (list_ == nullptr || list_->empty()) return std::nullopt;
  const Reminder& first = *std::ranges::min_element(*list_, {}, &Reminder::NextAttempt);
  if (first.NextAttempt() > now) return std::nullopt;
  Calendar::Stepped told{DueOf(first)};
  if (first.catch_up == CatchUp::kOnce) told = StepFrom(first, told.due, now);
  if (first.catch_up == CatchUp::kAll) {
    const uint64_t late = StepFrom(first, told.due, now).steps;
    if (late >= kCatchUpMax) told = StepFrom(first, told.due, now, late + 1 - kCatchUpMax);
  }
  return Firing{{first.name, told.due.at, first.skipped + told.steps},
                first.due,
                first.set_by,
                DueAfter(first, told.due)};
}

bool ReminderTable::SkipMissed(absl::Time now) {
  if (list_ == nullptr) return false;
  auto missed = [now](const Reminder& reminder) {
    return reminder.catch_up == CatchUp::kSkip &&
           StepFrom(reminder, DueOf(reminder), now, 1).steps > 0;
  };
  if (std::none_of(list_->begin(), list_->end(), missed)) return false;
  List list = Copy();
  for (auto& reminder : list) {
    if (!missed(reminder)) continue;
    const Calendar::Stepped last = StepFrom(reminder, DueOf(reminder), now);
    SetDue(reminder, DueAfter(reminder, last.due));
    reminder.reckoned = last.due.at;
    reminder.skipped += last.steps + 1;
  }
  Take(std::move(list));
  return true;
}

void ReminderTable::Advance(const Firing& served) {
  List list = Copy();
  auto at = FindIn(list, served.told.name);
  if (at == list.end() || at->set_by != served.set_by) return;
  absl::Time done = served.told.due;
  CalendarTime next = served.next;
  if (at->due != served.since) {
    if (!at->repeats() || at->reckoned >= done) return;
    // OnActivate() has changed the schedule before the turn was replayed. So the turn stands for
    // the first new due time, and for all that are not later than its own.
    const CalendarTime last = StepFrom(*at, DueOf(*at), done).due;
    done = last.at;
    next = DueAfter(*at, last);
  }
  if (!at->repeats()) {
    list.erase(at);
  } else {
    SetDue(*at, next);
    if (!at->cron.empty()) at->served = done;
    at->reckoned = served.told.due;
    at->skipped = 0;
    at->failures = 0;
    at->failed_at = absl::UnixEpoch();
  }
  Take(std::move(list));
}

void ReminderTable::BackOff(std::string_view name, uint32_t failures, absl::Time now) {
  List list = Copy();
  auto at = FindIn(list, name);
  if (at == list.end()) return;
  at->failures = failures;
  at->failed_at = ToNanos(now);
  Take(std::move(list));
}

}  // namespace troupe
