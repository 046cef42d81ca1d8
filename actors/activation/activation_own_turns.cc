// Activation: runs the turns that no call has started, which are those of timers and parts.
#include <algorithm>

#include "troupe/actors/activation/actor_timers.h"
#include "troupe/actors/activation/turn.h"

namespace troupe {

// ---- Timers

void Activation::OnTimer(kj::Own<ActorTimer::Entry> entry) {
  if (self_.stopped) return;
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

// ---- Parts (P6.13)

ActorParts& Activation::Parts() {
  if (parts_ == nullptr) {
    ActorParts::Owner& owner = *this;
    parts_ = std::make_unique<ActorParts>(self_, kept_, calls_, mailbox_, origins_, owner);
    self_.parts = parts_.get();
  }
  return *parts_;
}

void Activation::Wake() {
  if (self_.stopped) return;
  Parts().PutDueWakes(self_.worker.WallNow()) ? RunReady() : AnnounceWake();
}

// If more work is due afterwards, the shard calls Wake() again at once.
void Activation::WakePart(TableId table, std::optional<std::string> cut) {
  std::optional<PartTurn> turn = Parts().Wake(table, cut);
  if (!turn) return AnnounceWake();
  auto work = [this, work = kj::mv(turn->work)]() mutable { return work(*object_.get()); };
  StartOwn(TurnKind::kPart, DerivedId(turn->id, self_.id, 0, table, 0), kj::mv(work), table,
           std::move(turn->note));
}

// Tells the shard when it must call Wake() next, which is not before the end of the pause that
// follows a failure of the actor. An actor that wakes at once needs no such call.
void Activation::AnnounceWake() {
  const WakeTime wake = kept_.agenda == nullptr ? WakeTime() : kept_.agenda->wake;
  if (wake.never() || wake.at_once() || unfit()) {
    return self_.shard.WakeAt(self_.id, absl::InfiniteFuture());
  }
  const absl::Time wall = self_.worker.WallNow();
  const absl::Duration pause =
      self_.supervisor ? self_.supervisor->not_before() - self_.Now() : absl::ZeroDuration();
  const absl::Time due = wake.Due(wall);
  self_.shard.WakeAt(self_.id, pause > absl::ZeroDuration() ? std::max(due, wall + pause) : due);
}

}  // namespace troupe
