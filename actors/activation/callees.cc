#include "troupe/actors/activation/callees.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"

namespace troupe {
namespace {

// When an actor has not called a callee for this long, it tells the callee to drop the records of
// the actor's calls.
constexpr absl::Duration kSendMarkAfter = absl::Seconds(1);
// If a callee does not answer when an actor tells it to drop the records of the actor's calls, the
// actor tells it again after this time.
constexpr absl::Duration kSendMarkAgain = absl::Seconds(10);
// If one turn makes this many calls to one callee, the actor tells the callee to drop its records
// of these calls right after the turn. One more message costs little after so many calls.
constexpr uint32_t kManyCalls = 256;
// The maximum length of the list of "busy" callees: those that one turn has called kManyCalls
// times. The list is kept short, because the actor scans it after every turn.
constexpr size_t kBusyCalleesMax = 16;

}  // namespace

void Callees::Note(const ActorId& callee, uint64_t turn, absl::Time now) {
  // Observers (objects in clients) and pools (objects without state) keep no records of calls, so
  // they need not be told to drop any.
  if (IsObserverKey(callee.key) || IsPoolKey(callee.key)) return;
  kept_.has_called = true;
  auto it = called_.find(callee);
  if (it == called_.end()) {
    if (called_.size() >= kCalledMax) return;
    it = called_.try_emplace(callee).first;
  }
  if (turn > it->second.turn) it->second.calls = 0;
  if (++it->second.calls == kManyCalls && busy_.size() < kBusyCalleesMax &&
      std::ranges::find(busy_, callee) == busy_.end()) {
    busy_.push_back(callee);
  }
  it->second.turn = std::max(it->second.turn, turn);
  it->second.at = now;
  // Make sure that the shard keeps running this actor's periodic check (Look()), which later tells
  // the callee to drop its call records.
  if (!self_.stopped) self_.turns.KeepLooking();
}

// The running turn may have cancelled Resume(). If this turn fails, the cancellation is undone. So
// Resume() still counts as requested.
bool Callees::ResumeIsRequested() const {
  return kept_.resume || (kept_.open() && kept_.turn->before.resume);
}

absl::Time Callees::NextMarks() const {
  return called_.empty() || ResumeIsRequested() ? absl::InfiniteFuture() : next_look_;
}

void Callees::SendMarks(absl::Time now) {
  if (now < NextMarks() || self_.stopped) return;
  next_look_ = now + kSendMarkAfter;
  for (auto& [callee, called] : called_) {
    if (called.sending_mark || now < called.at + kSendMarkAfter) continue;
    const uint64_t mark = kept_.OldestRepeatable();
    if (called.turn >= mark) continue;
    called.sending_mark = true;
    self_.tasks.add(kept_.EarlierSafe().then(
        [this, callee = callee, mark] { return Tell(callee, mark); }, [](kj::Exception&&) {}));
  }
}

void Callees::SendMarksToListed() {
  if (ResumeIsRequested()) return;
  std::erase_if(busy_, [this](const ActorId& callee) {
    const auto it = called_.find(callee);
    if (it == called_.end()) return true;
    const uint64_t mark = kept_.OldestRepeatable();
    if (it->second.sending_mark || it->second.turn >= mark) return false;
    it->second.sending_mark = true;
    auto tell = [this, callee, mark]() -> kj::Promise<void> {
      if (self_.stopped || self_.caller.IsIdle(callee)) return Tell(callee, mark);
      // Some calls to the callee are still unanswered. If the callee were told now to drop its call
      // records, it could refuse these calls as Stale. SendMarks() tells the callee later.
      called_.at(callee).sending_mark = false;
      return kj::READY_NOW;
    };
    self_.tasks.add(kept_.EarlierSafe().then(kj::mv(tell), [](kj::Exception&&) {}));
    return true;
  });
}

void Callees::SendAllMarks(absl::Time now, absl::Time since) {
  for (auto& [callee, called] : called_) called.at = std::min(called.at, since - kSendMarkAfter);
  next_look_ = std::min(next_look_, now);
  SendMarks(now);
}

kj::Promise<void> Callees::Tell(const ActorId& callee, uint64_t mark) {
  if (self_.stopped) return kj::READY_NOW;
  CallHeader header{
      .actor = callee, .interface_id = kActivationInterface, .method_id = kSendMarkMethod};
  header.id = self_.CallOf(mark, mark, Id128{0, mark});
  auto ended = [this, callee, mark](bool told) {
    auto it = called_.find(callee);
    if (it == called_.end()) return;
    it->second.sending_mark = false;
    if (told && it->second.turn < mark) {
      called_.erase(it);
      if (called_.empty()) self_.turns.KeepLooking();  // The actor may count as idle now.
    } else if (!told) {
      it->second.at = self_.Now() + kSendMarkAgain;
    }
  };
  return self_.caller
      .Call(std::move(header), EmptyResults(), self_.Now() + kDeadlineDefault, nullptr)
      .then(
          [ended](Payload&&) { ended(true); },
          [ended](kj::Exception&& e) { ended(e.getType() == kj::Exception::Type::UNIMPLEMENTED); });
}

}  // namespace troupe
