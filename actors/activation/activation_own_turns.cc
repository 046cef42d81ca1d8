// Activation: runs the turns that no call has started, which are those of timers, reminders and
// notices.
#include <algorithm>
#include <utility>

#include "troupe/actors/activation/turn.h"

namespace troupe {
namespace {

// These numbers are part of the ids of turns, so that the turn of a reminder never has the same id
// as the turn of a notice.
constexpr uint16_t kReminderTurn = 1;
constexpr uint16_t kNoticeTurn = 2;

}  // namespace

// ---- Timers

void Activation::OnTimer(kj::Own<ActorTimer::Entry> entry) {
  if (self_.stopped) return;
  if (self_.shard.paused()) {
    tasks_.add(self_.shard.PauseEnded().then(
        [this, entry = kj::mv(entry)]() mutable { OnTimer(kj::mv(entry)); }));
    return;
  }
  // The mailbox needs no limit here, because an actor has at most kTimersMax timers.
  mailbox_.Put(kj::mv(entry));
  KeepLooking();
  RunReady();
}

void Activation::StartTimerTurn(kj::Own<ActorTimer::Entry> entry) {
  if (entry->cancelled()) return;
  StartOwn(TurnKind::kTimer, kept_.OwnTurnId(), [this, entry = kj::mv(entry)]() mutable {
    auto& work = *entry;
    turn_->timer = kj::mv(entry);
    return work.Run();
  });
}

// ---- Reminders (P6.13)

void Activation::Remind() {
  if (self_.stopped || !mailbox_.PutReminder()) return;
  self_.used = true;
  KeepLooking();
  RunReady();
}

// Starts a turn that calls OnReminder() for one reminder. If more reminders are due, the shard
// calls Remind() again at once.
void Activation::StartReminderTurn() {
  auto& reminders = kept_.reminders;
  const auto changed = [this] {
    kept_.unsent.reminders = true;
    kept_.MarkDirty();
  };
  absl::Time now = self_.worker.WallNow();
  if (kept_.begins_anew && reminders.NextDue() != absl::InfiniteFuture()) {
    // This turn had begun on another node, before a failover. OnReminder() must get the same
    // argument as on that node, because the calls of the turn may depend on the argument.
    now = std::max(kept_.begun->reminded, reminders.NextDue());
  } else if (reminders.TurnBack(now, kept_.next_turn)) {
    // Some due times were calculated while a clock was ahead, and TurnBack() has corrected them.
    // The copies of the shard must have the corrected times before OnReminder() runs, because the
    // due time is part of the id of the reminder's turn.
    changed();
    return AnnounceReminders();
  } else if (reminders.SkipMissed(now)) {
    changed();
  }
  auto firing = reminders.Due(now);
  if (!firing) return AnnounceReminders();
  if (self_.mutations.reminder_outside_batch) {
    reminders.Advance(*firing);
    changed();
  }
  // Derive the turn's id from the due time that OnReminder() gets. After a failover, the repeated
  // turn has the same due time and thus the same id, so callees recognize its calls as repeats. A
  // retry after a failure may have a later due time, and may make calls with other arguments. Such
  // a retry gets a new id, so its calls count as new.
  const std::string& name = firing->told.name;
  const auto told = static_cast<uint64_t>(absl::ToUnixNanos(firing->told.due));
  const Id128 since{SipHash24(firing->set_by, told,
                              {reinterpret_cast<const unsigned char*>(name.data()), name.size()}),
                    static_cast<uint64_t>(absl::ToUnixNanos(firing->since))};
  StartOwn(TurnKind::kReminder, DerivedId(since, self_.id, 0, kReminderTurn, 0),
           [this, firing = std::move(*firing)]() mutable -> kj::Promise<void> {
             kept_.turn->reminder = std::move(firing);
             return object_.get()->OnReminder(kept_.turn->reminder->told);
           });
}

// Tells the shard when it must call Remind() next. This is when the next reminder is due, but not
// before the end of the pause that follows a failure of the actor.
void Activation::AnnounceReminders() {
  const absl::Time wall = self_.worker.WallNow();
  absl::Time due = kept_.reminders.NextDue(wall);
  if (self_.supervisor && due != absl::InfiniteFuture()) {
    const absl::Time now = self_.Now();
    const absl::Time not_before = self_.supervisor->not_before();
    if (not_before > now) due = std::max(due, wall + (not_before - now));
  }
  self_.shard.RemindAt(self_.id, due);
}

// ---- Notices (P6.16)

void Activation::OnWatchedEnd() {
  watching_.OnNewerMap();
  tasks_.add(kj::evalLater([this] {
    if (!self_.stopped) RunReady();
  }));
}

// Starts a turn that calls OnNotice() with one notice. If more notices are due, RunReady() starts
// the next such turn.
void Activation::StartNoticeTurn() {
  auto due = watching_.NextNotice(origins_.OfTurns());
  if (!due) return;
  if (self_.mutations.notice_outside_batch) {
    kept_.watches.Remove(due->watch);
    kept_.unsent.watches = true;
    kept_.MarkDirty();
  }
  // The id of the turn is the same on every node. So if the turn runs again on another node, its
  // calls have the same ids as before.
  StartOwn(TurnKind::kNotice, DerivedId(due->watch, self_.id, 0, kNoticeTurn, 0),
           [this, due = std::move(*due)]() mutable -> kj::Promise<void> {
             kept_.turn->watch = due.watch;
             turn_->notice = std::move(due.notice);
             return object_.get()->OnNotice(*turn_->notice);
           });
}

}  // namespace troupe
