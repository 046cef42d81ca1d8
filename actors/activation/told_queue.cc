#include "troupe/actors/activation/told_queue.h"

#include <algorithm>

#include "troupe/actors/calls/call.h"

namespace troupe {
namespace {

size_t WidestWindow(ToldQueue::Receiver receiver) {
  if (receiver == ToldQueue::Receiver::kPool) return 1;
  return receiver == ToldQueue::Receiver::kObserver ? kToldToObserverMax : kToldWindowMax;
}

// Returns true for a call that troupe handles itself, such as the beginning of a watch. Such a call
// does not wait in the receiver's mailbox, so it could overtake other calls, or be overtaken.
bool GoesAlone(const Told& told) { return told.interface_id == kActivationInterface; }

}  // namespace

ToldQueue::ToldQueue(Receiver receiver) : receiver_(receiver), window_(WidestWindow(receiver)) {}

bool ToldQueue::IsLocal(const Told& told) const {
  return receiver_ == Receiver::kLocalActor && !GoesAlone(told);
}

std::optional<ToldQueue::Next> ToldQueue::TakeNext(ToldNumber safe) {
  if (paused_ || refused_ || under_way_ >= window_) return std::nullopt;
  while (next_ < entries_.size() && entries_[next_].answered) ++next_;
  if (next_ == entries_.size()) return std::nullopt;
  Entry& entry = entries_[next_];
  Next next{entry.told, IsLocal(*entry.told)};
  if (!next.local && entry.told->number > safe) return std::nullopt;
  entry.follows = next_ > 0 && receiver_ != Receiver::kObserver;
  if (entry.follows) {
    const Entry& before = entries_[next_ - 1];
    // A call names its predecessor (`before`), and the receiver runs it only if the predecessor has
    // run. That keeps the order only while the chain of unanswered calls has no gap. So wait if
    // `before` is already answered although older calls are not, or if either call bypasses the
    // receiver's mailbox (GoesAlone()).
    if (before.answered || GoesAlone(*before.told) || GoesAlone(*entry.told)) return std::nullopt;
    next.predecessor = before.told;
  }
  ++next_;
  ++under_way_;
  return next;
}

ToldQueue::Entry& ToldQueue::Find(ToldNumber number) {
  if (entries_.front().told->number == number) return entries_.front();
  return *std::ranges::lower_bound(entries_, number, {},
                                   [](const Entry& entry) { return entry.told->number; });
}

void ToldQueue::OnAnswer(ToldNumber number) {
  Find(number).answered = true;
  for (; !entries_.empty() && entries_.front().answered; entries_.pop_front()) {
    if (next_ > 0) --next_;
  }
  window_ = std::min(window_ + 1, WidestWindow(receiver_));
  pause = absl::ZeroDuration();
  OnEnd();
}

ToldQueue::Retry ToldQueue::OnRefusal(ToldNumber number) {
  // A call that was sent while an earlier one was unanswered may have been refused only because the
  // earlier one had not run. Such a refusal is no reason to pause.
  const bool pauses = !Find(number).follows;
  paused_ |= pauses;
  refused_ = true;
  OnEnd();
  return pauses ? Retry::kAfterPause : Retry::kAtOnce;
}

void ToldQueue::OnEnd() {
  if (--under_way_ > 0 || !refused_) return;
  refused_ = false;
  next_ = 0;
  window_ = 1;
}

}  // namespace troupe
