// ReminderPart: keeps the reminders of one actor in its head row, and starts their turns
// (docs/protocol.md P6.13).
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/actor_part.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/actors/type_table.h"
#include "troupe/reminders/calendar/time_zones.h"
#include "troupe/reminders/table/reminder_table.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/log.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

// A reminder is in `troupe status` from this failure on, which comes about a second after the
// first.
constexpr uint32_t kFailuresShown = 5;
// It stays there for this long after its next attempt is due, in case that attempt is slow.
constexpr absl::Duration kShownLonger = absl::Minutes(1);

// Begins the note of a turn. The name of its reminder follows.
struct FiringNote {
  uint64_t bytes;  // Of this struct, to which a later format level may add.
  int64_t due_ns;
  uint64_t missed;
  int64_t since_ns;
  uint64_t set_by;
  int64_t next_ns;
  int64_t next_utc_offset_s;
};

std::string NoteOf(const ReminderTable::Firing& firing) {
  const auto& [told, since, set_by, next] = firing;
  std::string note;
  AppendFlat(
      FiringNote{sizeof(FiringNote), absl::ToUnixNanos(told.due), told.missed,
                 absl::ToUnixNanos(since), set_by, absl::ToUnixNanos(next.at), next.utc_offset_s},
      note);
  return note + told.name;
}

std::optional<ReminderTable::Firing> FiringOf(std::string_view note) {
  FiringNote head;
  if (!TakeFlat(note, head) || head.bytes != sizeof head) return std::nullopt;
  return {{{std::string(note), absl::FromUnixNanos(head.due_ns), head.missed},
           absl::FromUnixNanos(head.since_ns),
           head.set_by,
           {absl::FromUnixNanos(head.next_ns), static_cast<int32_t>(head.next_utc_offset_s)}}};
}

// Returns the end of a sentence about the reminder, or null if the options fit together.
const char* ContradictionIn(const ReminderOptions& options) {
  if (options.at && options.after) return "has both `at` and `after`: give one";
  if (options.cron.empty()) {
    return options.time_zone.empty() ? nullptr : "has a `time_zone`, but no `cron` expression";
  }
  if (options.at || options.after || options.every != absl::ZeroDuration())
    return "has `cron`, so it cannot have `at`, `after` or `every`, too";
  if (options.time_zone.empty())
    return "has `cron`, so it needs a `time_zone`, such as \"Europe/Berlin\" or \"UTC\"";
  return nullptr;
}

// Needs no time zone, so that OnActivate() can set a reminder again on a node that lacks the zone.
bool RepeatsAlike(const Reminder& present, const ReminderOptions& options) {
  if (present.every != options.every || present.catch_up != options.catch_up ||
      present.time_zone != options.time_zone) {
    return false;
  }
  return present.cron == options.cron ||
         CronExpression::Parse(present.cron) == CronExpression::Parse(options.cron);
}

absl::Status CheckTimeZone(const Reminder* reminder) {
  if (reminder == nullptr || reminder->cron.empty()) return absl::OkStatus();
  return FindTimeZone(reminder->time_zone).status();
}

class ReminderPart final : public ActorPart {
 public:
  explicit ReminderPart(ActorAccess& actor) : actor_(actor), row_(actor.rows(Reminders::kTable)) {}
  static ReminderPart& Of(ActorContext& context, std::string_view called) {
    ActorAccess& actor = ModuleContext::Of(context).Access(called);
    actor.Require(ActorAccess::Turn::kChanging, called);
    return static_cast<ReminderPart&>(actor.Part(Reminders::kTable, "troupe::Reminders", called));
  }

  void Set(std::string_view name, const ReminderOptions& options);
  bool Cancel(std::string_view name) {
    ForgetFailures(name);
    return Change([name](ReminderTable& table) { return table.Cancel(name); });
  }

 private:
  WakeTime NextWake() const override { return row_.Get().NextWake(); }
  void Wake(absl::Time now, std::optional<std::string_view> cut) override;
  void OnTurnEnd(Next next) override;
  bool TakesFailure(const kj::Exception& failure, Next next) override;
  Names names() const override { return {"a reminder", "OnReminder"}; }

  // `edit` returns whether it has changed the table.
  template <typename Edit>
  bool Change(Edit edit) {
    ReminderTable table = row_.Get();
    if (!edit(table)) return false;
    row_.Set(std::move(table));
    return true;
  }
  static std::string NameOfNote(std::string_view name) { return "reminder " + std::string(name); }
  void ForgetFailures(std::string_view name) {
    const Reminder* const reminder = row_.Get().Find(name);
    if (reminder != nullptr && reminder->failures > 0) actor_.NoteFailing({NameOfNote(name)});
  }
  void Advance() {
    ForgetFailures(served_->told.name);
    Change([this](ReminderTable& table) { return table.Advance(*served_), true; });
  }

  ActorAccess& actor_;
  HeadRow<ReminderTable> row_;
  std::optional<ReminderTable::Firing> served_;  // By the last turn of this part.
  bool is_serving_ = false;                      // That turn still runs.
};

void ReminderPart::Set(std::string_view name, const ReminderOptions& options) {
  if (const char* const contradiction = ContradictionIn(options)) {
    Throw(Failed(absl::StrCat("reminder ", std::string(name), " of actor ", actor_.Name(), " ",
                              contradiction)));
  }
  const Reminder* present = row_.Get().Find(name);
  if (present != nullptr && RepeatsAlike(*present, options)) {
    // Setting the same reminder again, for example in OnActivate(), must change nothing.
    if (!options.at && !options.after) return;
    if (options.at == present->due && !(is_serving_ && served_->told.name == name)) return;
  }
  const bool goes_on = present != nullptr && present->repeats() && !options.at && !options.after &&
                       (options.every != absl::ZeroDuration() || !options.cron.empty());
  ForgetFailures(name);
  const absl::Time now = actor_.WallNow();
  const absl::Time due = options.at ? *options.at : now + options.after.value_or(options.every);
  Change([&](ReminderTable& table) {
    const Reminder reminder{.name = std::string(name),
                            .due = due,
                            .every = options.every,
                            .catch_up = options.catch_up,
                            .set_by = actor_.turn_number(),
                            .reckoned = options.at ? absl::UnixEpoch() : now,
                            .cron = options.cron,
                            .time_zone = options.time_zone};
    // OnReminder() counts from the due time that it serves.
    if (goes_on && is_serving_ && served_->told.name == name) {
      table.Advance(*served_);
      Reminder advanced = *table.Find(name);
      advanced.set_by = reminder.set_by;  // So the end of the turn does not advance it again.
      table.Set(std::move(advanced)).IgnoreError();
    }
    const auto set = goes_on                ? table.Reschedule(reminder)
                     : options.cron.empty() ? table.Set(reminder)
                                            : table.SetByCalendar(reminder);
    if (set.ok()) return true;
    Throw(Failed(absl::StrCat("actor ", actor_.Name(), ": ", set.message())));
  });
}

void ReminderPart::Wake(absl::Time now, std::optional<std::string_view> cut) {
  if (!cut) {
    // The replicas must have the corrected times before OnReminder() runs, because the due time is
    // part of the id of its turn.
    if (Change([&](ReminderTable& table) { return table.TurnBack(now, actor_.turn_number()); }))
      return actor_.Commit();
    if (Change([now](ReminderTable& table) { return table.SkipMissed(now); })) actor_.Commit();
  }
  served_ = cut ? FiringOf(*cut) : row_.Get().Due(now);
  if (!(is_serving_ = served_.has_value())) return;
  // Derive the turn's id from the due time that OnReminder() gets. A replay has the same due time,
  // and so its steps have the same ids.
  const std::string& name = served_->told.name;
  const auto told = static_cast<uint64_t>(absl::ToUnixNanos(served_->told.due));
  const Id128 id{SipHash24(served_->set_by, told,
                           {reinterpret_cast<const unsigned char*>(name.data()), name.size()}),
                 static_cast<uint64_t>(absl::ToUnixNanos(served_->since))};
  auto work = [due = served_->told,
               zone = CheckTimeZone(row_.Get().Find(name))](ActorBase& object) {
    if (!zone.ok()) {
      ContextOf(object).log().Error(
          "a reminder goes by the last known offset of its time zone",
          {{"reminder", due.name}, {"error", std::string(zone.message())}});
    }
    return WithReminders::Remind(object, due);
  };
  actor_.StartTurn({id, NoteOf(*served_), std::move(work)});
}

void ReminderPart::OnTurnEnd(Next next) {
  if (next == Next::kGoOn) Advance();
  is_serving_ = false;
}

// Only the reminder backs off, so that a caller can still mend the cause, or cancel it. A type with
// another directive has asked for something else.
bool ReminderPart::TakesFailure(const kj::Exception& failure, Next next) {
  const auto directive = actor_.type().options.supervision.directive;
  if (!served_ || directive != Supervision::Directive::kRestart) return false;
  const std::string& name = served_->told.name;
  const Reminder* const failed = row_.Get().Find(name);
  const uint32_t failures = failed == nullptr ? 1 : failed->failures + 1;
  if (next == Next::kGoOn) Advance();
  Change(
      [&](ReminderTable& table) { return table.BackOff(name, failures, actor_.WallNow()), true; });
  actor_.Commit();
  if (const Reminder* const again = row_.Get().Find(name); again && failures >= kFailuresShown) {
    // After an effect, the failure is a dead letter, and the next due time may be far away.
    const absl::Time next_attempt = next == Next::kRetry ? again->NextAttempt() : actor_.WallNow();
    actor_.NoteFailing({.name = NameOfNote(name),
                        .what = absl::StrCat("a reminder of ", actor_.type().name),
                        .error = absl::StrCat(NameOfNote(Printable(name)), ": ", Words(failure)),
                        .until = next_attempt + kShownLonger});
  }
  return true;
}

}  // namespace

void SetReminder(ActorContext& context, std::string_view name, const ReminderOptions& options) {
  ReminderPart::Of(context, "SetReminder()").Set(name, options);
}

bool CancelReminder(ActorContext& context, std::string_view name) {
  return ReminderPart::Of(context, "CancelReminder()").Cancel(name);
}

kj::Promise<void> WithReminders::Remind(ActorBase& object, const DueReminder& reminder) {
  if (auto* reminded = dynamic_cast<WithReminders*>(&object)) return reminded->OnReminder(reminder);
  return Failed(absl::StrCat("the actor's class has no OnReminder() for its reminder \"",
                             reminder.name, "\": derive it from troupe::WithReminders, too"));
}

std::unique_ptr<ActorPart> Reminders::MakePart(ActorAccess& actor) const {
  return std::make_unique<ReminderPart>(actor);
}

std::vector<ShownItem> Reminders::ListItems(ReadRow read) const {
  const ReminderTable table = ReminderTable::Decode(*read(kHeadRow));
  std::vector<ShownItem> items;
  for (const Reminder& one : *table.snapshot()) {
    std::string repeats;
    if (!one.cron.empty()) repeats = absl::StrCat(one.cron, " in ", one.time_zone);
    if (one.every != absl::ZeroDuration()) repeats = "every " + absl::FormatDuration(one.every);
    items.push_back(
        {Json::Object({{"name", one.name},
                       {"due", FormatSpan(ValueForm::kTime, one.due - absl::UnixEpoch())},
                       {"repeats", repeats},
                       {"failures", one.failures}})});
  }
  return items;
}

}  // namespace troupe
