#include "troupe/actors/activation/outbox_sender.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/told_queue.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr Backoff kTellAgain{absl::Milliseconds(20), absl::Seconds(2)};
constexpr absl::Duration kUrgentPause = absl::Milliseconds(100);
// Once a worker has this many unanswered calls, each of its actors keeps only one Tell() call in
// flight per receiver. (Once the worker's Router is nearly at its limit of unanswered calls, they
// send none.) This leaves room for ordinary calls.
constexpr size_t kCrowdedFrom = 1 << 14;

ToldQueue::Receiver KindOf(const ActorId& receiver, const ActivationShard& shard) {
  if (IsObserverKey(receiver.key)) return ToldQueue::Receiver::kObserver;
  if (IsPoolKey(receiver.key)) return ToldQueue::Receiver::kPool;
  return shard.Has(receiver) ? ToldQueue::Receiver::kLocalActor : ToldQueue::Receiver::kActor;
}

}  // namespace

// The unanswered calls of the outbox, in one ToldQueue for each receiver.
class OutboxSender::Queues {
 public:
  explicit Queues(OutboxSender& owner) : owner_(owner), self_(owner.self_), kept_(owner.kept_) {}

  void TakeUpTo(ToldNumber last);
  void ForgetAnswered();

 private:
  // Describes answered calls that were removed from the outbox. Maps each receiver to the oldest
  // turn that made such a call.
  using Removals = std::map<ActorId, uint64_t>;

  void Await();
  void OnSafe(ToldNumber safe, uint64_t oldest_open);
  void SendLater(const ActorId* to);
  void Send(const ActorId& to);
  void WaitForRoom();
  uint64_t OldestRepeatable(const ActorId& to) const;
  void MakeCall(const ToldQueue::Next& next);
  void End(const SharedTold& told, CallOutcome&& outcome);
  bool EndsWith(const Told& told, const kj::Exception& error) const;
  void Pause(ToldQueue& queue, const Told& told, const kj::Exception& error);
  void EndUrgent(const SharedTold& told, const CallOutcome& outcome);
  void NoteAnswered(const SharedTold& told, CallOutcome outcome);
  DeepPart* PartOf(const Told& told) const {
    return TableOf(told) == 0 ? nullptr : self_.turns.Parts().FindDeep(TableOf(told));
  }

  OutboxSender& owner_;
  ActorSelf& self_;
  KeptState& kept_;
  std::map<ActorId, ToldQueue> by_receiver_;
  ToldNumber taken_;                  // The newest outbox entry that TakeUpTo() has seen.
  ToldNumber safe_;                   // The newest outbox entry that all in-sync copies have.
  std::deque<SharedTold> unsafe_;     // The entries after safe_ that have to wait for the copies.
  uint64_t oldest_open_ = 0;          // Turns with a lower number never run again.
  bool awaiting_ = false;             // Await() waits for the copies.
  std::vector<SharedTold> answered_;  // Answered calls that are still in the outbox.
  std::vector<std::pair<SharedTold, CallOutcome>> for_parts_;  // Likewise, if a part must hear it.
  // Answered calls whose removal from the outbox has not reached all in-sync copies yet. Await() is
  // waiting for awaited_removals_. later_removals_ were made after that wait began.
  Removals awaited_removals_, later_removals_;
  std::vector<ActorId> due_;  // The receivers that may have a call to send.
  bool sends_later_ = false;  // SendLater() has scheduled its work.
  // The receivers to which sending is postponed, because this worker's Router was nearly at its
  // limit of unanswered calls.
  struct {
    std::set<ActorId> receivers;
    absl::Duration pause = absl::ZeroDuration();
    bool waiting = false;  // WaitForRoom() has set its timer.
  } postponed_;
};

OutboxSender::OutboxSender(ActorSelf& self, KeptState& kept, Callees& callees)
    : self_(self), kept_(kept), callees_(callees) {}

OutboxSender::~OutboxSender() noexcept(false) = default;

// Returns the number of the newest outbox entry that stays even if the running turn fails or the
// actor goes back to its savepoint.
ToldNumber OutboxSender::LastKept() const {
  const auto kept = kept_.open() ? kept_.turn->before.outbox : kept_.outbox.snapshot();
  if (kept == nullptr) return {};
  if (kept_.savepoint == nullptr || self_.mutations.told_before_commit) return kept->last();
  return kept->LastBefore({kept_.savepoint->turn, 0});
}

void OutboxSender::Proceed() {
  if (kept_.outbox.empty()) return;
  if (queues_ == nullptr) queues_ = std::make_unique<Queues>(*this);
  queues_->TakeUpTo(LastKept());
}

void OutboxSender::ForgetAnswered() {
  if (queues_ != nullptr) queues_->ForgetAnswered();
}

// ---- When calls may be sent

// Puts the new entries of the outbox, up to the number `last`, into the queues of their receivers.
void OutboxSender::Queues::TakeUpTo(ToldNumber last) {
  if (last <= taken_) return;
  for (SharedTold& told : kept_.outbox.List(std::exchange(taken_, last))) {
    if (told->number > last) break;
    if (!HasFlag(*told, kUrgent)) {
      auto queue = by_receiver_.find(told->target);
      if (queue == by_receiver_.end()) {
        queue = by_receiver_.emplace(told->target, KindOf(told->target, self_.shard)).first;
      }
      queue->second.Add(told);
      if (queue->second.IsLocal(*told)) {
        SendLater(&told->target);
        continue;
      }
    }
    unsafe_.push_back(std::move(told));
  }
  Await();
}

// Waits until all in-sync copies have the new entries of the outbox, and the removals of answered
// ones. Only one such wait is under way at a time.
void OutboxSender::Queues::Await() {
  if (awaiting_ || (unsafe_.empty() && later_removals_.empty())) return;
  awaiting_ = true;
  awaited_removals_ = std::exchange(later_removals_, {});
  auto on_safe = [this, safe = taken_, oldest = kept_.OldestOpen()] { OnSafe(safe, oldest); };
  if (self_.mutations.told_early) return on_safe();
  // EarlierSafe() rejects only if the activation is being stopped. Then nothing is left to do.
  self_.tasks.add(kept_.EarlierSafe().then(kj::mv(on_safe), [](kj::Exception&&) {}));
}

void OutboxSender::Queues::OnSafe(ToldNumber safe, uint64_t oldest_open) {
  if (self_.stopped) return;
  awaiting_ = false;
  awaited_removals_.clear();
  safe_ = safe;
  oldest_open_ = std::max(oldest_open_, oldest_open);
  while (!unsafe_.empty() && unsafe_.front()->number <= safe) {
    const SharedTold told = std::move(unsafe_.front());
    unsafe_.pop_front();
    // An urgent call is sent at once, ahead of earlier Tell() calls. The receiver may be delaying
    // those calls until this one ends its savepoint.
    HasFlag(*told, kUrgent) ? MakeCall({told}) : SendLater(&told->target);
  }
  Await();
}

// Schedules two steps on the event loop: send the next calls to `to` (unless it is null), and let
// the activation remove the answered calls from the outbox. Deferring them combines many answers
// into one change of the outbox. It also keeps the stack from overflowing when actors send Tell()
// calls to each other in a circle.
void OutboxSender::Queues::SendLater(const ActorId* to) {
  if (to != nullptr && (due_.empty() || due_.back() != *to)) due_.push_back(*to);
  if (std::exchange(sends_later_, true)) return;
  self_.tasks.add(kj::evalLater([this] {
    sends_later_ = false;
    for (const ActorId& receiver : std::exchange(due_, {})) Send(receiver);
    if (!self_.stopped && !(answered_.empty() && for_parts_.empty())) self_.turns.RunReady();
  }));
}

// ---- Calls and their answers

void OutboxSender::Queues::Send(const ActorId& to) {
  const auto queue = by_receiver_.find(to);
  if (queue == by_receiver_.end()) return;
  const Router& router = self_.worker.router();
  while (!self_.stopped && !queue->second.empty()) {
    const bool crowded = router.outstanding() >= kCrowdedFrom || router.nearly_full();
    if (crowded && queue->second.under_way() > 0) return;
    if (router.nearly_full()) {
      postponed_.receivers.insert(to);
      return WaitForRoom();
    }
    const auto next = queue->second.TakeNext(safe_);
    if (!next) break;
    MakeCall(*next);
  }
  if (queue->second.empty()) by_receiver_.erase(queue);
}

// Sends the postponed calls after a pause, which grows as long as the Router stays nearly full.
void OutboxSender::Queues::WaitForRoom() {
  if (std::exchange(postponed_.waiting, true)) return;
  postponed_.pause = kTellAgain.Next(postponed_.pause);
  self_.tasks.add(self_.host.timer().afterDelay(ToKj(postponed_.pause)).then([this] {
    auto& receivers = postponed_.receivers;
    while (!self_.stopped && !receivers.empty() && !self_.worker.router().nearly_full()) {
      postponed_.pause = absl::ZeroDuration();
      Send(receivers.extract(receivers.begin()).value());
    }
    postponed_.waiting = false;
    if (!self_.stopped && !receivers.empty()) WaitForRoom();
  }));
}

// Returns the number of the oldest turn whose calls to `to` might be sent again. This includes
// answered calls whose removal from the outbox has not reached all in-sync copies yet, because a
// failover would bring them back (P6.6).
uint64_t OutboxSender::Queues::OldestRepeatable(const ActorId& to) const {
  uint64_t oldest = std::min(oldest_open_, kept_.outbox.OldestTurnFor(to));
  for (const Removals* removals : {&awaited_removals_, &later_removals_}) {
    if (const auto it = removals->find(to); it != removals->end()) {
      oldest = std::min(oldest, it->second);
    }
  }
  return oldest;
}

void OutboxSender::Queues::MakeCall(const ToldQueue::Next& next) {
  const SharedTold& told = next.told;
  CallHeader header{
      .actor = told->target, .interface_id = told->interface_id, .method_id = told->method_id};
  const uint64_t turn = told->number.turn;
  // `oldest` tells the receiver to drop its records of this actor's calls from turns before
  // `oldest`. That is safe only if a failover cannot bring these calls back into the outbox. So for
  // a receiver in another shard, `oldest` advances only once their removal from the outbox is
  // replicated. For a receiver in this shard it advances at once, because the receiver's changes
  // are never replicated before that removal.
  const uint64_t oldest = self_.mutations.told_record_dropped ? kept_.next_turn
                          : next.local                        ? kept_.OldestRepeatable(told->target)
                                                              : OldestRepeatable(told->target);
  auto id = self_.CallOf(turn, oldest, told->id);
  id.told = true;
  if (next.predecessor != nullptr) {
    id.predecessor = next.predecessor->id;
    id.predecessor_turn = next.predecessor->number.turn;
  }
  header.id = std::move(id);
  header.metadata = told->metadata;
  if (next.local) kept_.MakeLocal(header);
  const absl::Time now = self_.Now();
  owner_.callees_.Note(told->target, turn, now);
  self_.tasks.add(
      self_.caller.Call(std::move(header), told->params, now + kDeadlineDefault, nullptr)
          .then([this, told](Payload&& results) { End(told, std::move(results)); },
                [this, told](kj::Exception&& e) { End(told, kj::mv(e)); }));
}

void OutboxSender::Queues::End(const SharedTold& told, CallOutcome&& outcome) {
  if (self_.stopped) return;
  if (HasFlag(*told, kUrgent)) return EndUrgent(told, outcome);
  ToldQueue& queue = by_receiver_.at(told->target);
  const auto* error = std::get_if<kj::Exception>(&outcome);
  if (error == nullptr || EndsWith(*told, *error)) {
    queue.OnAnswer(told->number);
    NoteAnswered(told, std::move(outcome));
  } else if (queue.OnRefusal(told->number) == ToldQueue::Retry::kAfterPause) {
    Pause(queue, *told, *error);
  }
  SendLater(&told->target);
}

// Returns true, and logs the error, if a call that has failed with `error` is not sent again. A
// failed call to an observer is never repeated. An observer keeps no call records, so a repeated
// call could run twice. Besides, calls that the observer does not accept must not fill the outbox
// (P6.14).
bool OutboxSender::Queues::EndsWith(const Told& told, const kj::Exception& error) const {
  const bool failed = error.getType() == kj::Exception::Type::FAILED;
  if (!failed && IsObserverKey(told.target.key)) {
    self_.host.log().Debug(
        "a told call has not reached its observer",
        {{"actor", self_.Name()}, {"to", told.target.ToString()}, {"error", Words(error)}});
    return true;
  }
  const DeepPart* part = PartOf(told);
  if (!failed && (part == nullptr || !part->IsInVain(told))) return false;
  self_.host.log().Warning(
      "a told call has failed, and is not sent again",
      {{"actor", self_.Name()}, {"to", self_.worker.NameOf(told.target)}, {"error", Words(error)}});
  return true;
}

// Lets the queue send its calls again after a pause, which grows with each failure. Logs the first
// failure, and the failure with which the pause reaches its maximum, unless this worker has just
// logged many such failures.
void OutboxSender::Queues::Pause(ToldQueue& queue, const Told& told, const kj::Exception& error) {
  const auto before = std::exchange(queue.pause, kTellAgain.Next(queue.pause));
  const bool notable =
      before == absl::ZeroDuration() || (queue.pause == kTellAgain.max && before < queue.pause);
  const auto held_back = notable ? self_.worker.retry_warnings().Admit(self_.Now()) : std::nullopt;
  if (held_back) {
    self_.host.log().Warning("a told call has no answer yet, and is sent again",
                             {{"actor", self_.Name()},
                              {"to", self_.worker.NameOf(told.target)},
                              {"error", Words(error)},
                              {"not_logged", *held_back}});
  }
  self_.tasks.add(self_.host.timer().afterDelay(ToKj(queue.pause)).then([this, to = told.target] {
    by_receiver_.at(to).EndPause();
    SendLater(&to);
  }));
}

void OutboxSender::Queues::EndUrgent(const SharedTold& told, const CallOutcome& outcome) {
  if (const auto* error = std::get_if<kj::Exception>(&outcome)) {
    self_.host.log().Warning("an actor has not heard yet that its tentative changes stay",
                             {{"actor", self_.Name()},
                              {"to", self_.worker.NameOf(told->target)},
                              {"error", Words(*error)}});
    if (error->getType() != kj::Exception::Type::FAILED) {
      self_.tasks.add(self_.host.timer().afterDelay(ToKj(kUrgentPause)).then([this, told] {
        if (!self_.stopped) MakeCall({told});
      }));
      return;
    }
  }
  NoteAnswered(told, Payload());
}

void OutboxSender::Queues::NoteAnswered(const SharedTold& told, CallOutcome outcome) {
  if (TableOf(*told) == 0 || HasFlag(*told, kUrgent)) {
    answered_.push_back(told);
  } else {
    for_parts_.emplace_back(told, std::move(outcome));
  }
  SendLater(nullptr);
}

// Removes answered calls from the outbox. Must not be called while a turn is running, because a
// failure of the turn would bring the removed entries back.
void OutboxSender::Queues::ForgetAnswered() {
  // A rollback could undo what a part makes of its answer, so parts wait for the savepoint's end.
  if (!for_parts_.empty() && kept_.savepoint == nullptr) {
    for (const auto& [told, outcome] : std::exchange(for_parts_, {})) {
      if (DeepPart* part = PartOf(*told)) part->OnAnswer(*told, outcome);
      answered_.push_back(told);
    }
    self_.parts->Commit();
  }
  if (answered_.empty()) return;
  std::vector<ToldNumber> numbers;
  for (const SharedTold& told : std::exchange(answered_, {})) {
    numbers.push_back(told->number);
    uint64_t& oldest = later_removals_.try_emplace(told->target, told->number.turn).first->second;
    oldest = std::min(oldest, told->number.turn);
  }
  kept_.outbox.Remove(numbers);
  kept_.unsent.outbox = true;
  kept_.MarkDirty();
  Await();
}

}  // namespace troupe
