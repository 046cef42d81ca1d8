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
  it->second.turn = std::max(it->second.turn, turn);
  it->second.at = now;
  // Look() later tells the callee to drop its records, so make sure that the shard calls Look().
  // The shard may have stopped doing so, because a call from the outbox is sent after its turn has
  // ended.
  if (!self_.stopped) self_.turns.KeepLooking();
}

void Callees::SendMarks(absl::Time now) {
  // The running turn may have cancelled Resume(). If this turn fails, the cancellation is undone.
  // So Resume() still counts as requested.
  const bool resumes = kept_.resume || (kept_.open() && kept_.turn->before.resume);
  if (called_.empty() || now < next_look_ || self_.stopped || resumes) return;
  next_look_ = now + kSendMarkAfter;
  for (auto& [callee, called] : called_) {
    if (called.sending_mark || now < called.at + kSendMarkAfter) continue;
    const uint64_t mark = kept_.OldestRepeatable(callee);
    if (called.turn >= mark) continue;
    called.sending_mark = true;
    self_.tasks.add(kept_.EarlierSafe().then(
        [this, callee = callee, mark] { return Tell(callee, mark); }, [](kj::Exception&&) {}));
  }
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
