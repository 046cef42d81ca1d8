#include "troupe/actors/activation/read_turns.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/direct_read.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/destroy_later.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/work.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace troupe {

void ReadTurns::Start(kj::Own<InboundCall> call) {
  ++kept_.reads;
  Read begun{kj::mv(call), self_.shard.StartRead()};
  begun.call->NoteBegin();
  begun.context = kj::refcounted<MethodContext>(begun.call->params(), origins_.OfTurns());
  auto running = object_.Dispatch(*begun.call, *begun.context);
  if (IsReadyNow(running)) return End(begun, nullptr);
  WaitFor(std::move(begun), kj::mv(running));
}

void ReadTurns::StartDirect(DirectRead& read, absl::Time latest) {
  const absl::Time began = self_.worker.slice().asked();
  const MethodInfo& method = self_.type.methods.at({read.interface_id, read.method_id});
  CallTimes& times = self_.worker.TimesOf(self_.type.id);
  ++kept_.reads;
  auto running = RunAs(self_.code.For({method.name.c_str(), 0, Caller::kAnonymous}), [&] {
    Spend(self_.host.clock(), Work::kTurn);
    return read.Run(*object_.get());
  });
  if (IsReadyNow(running)) {
    --kept_.reads;
    kept_.Expose();
    return times.Note(began, CallTimes::Outcome::kResults);
  }
  // The method waits or has failed. From here on, it is treated like any other read.
  auto paf = kj::newPromiseAndFulfiller<void>();
  CallHeader header{
      .actor = self_.id, .interface_id = read.interface_id, .method_id = read.method_id};
  header.local_epoch = self_.shard.epoch();
  const absl::Time deadline = std::min(latest, began + std::min(read.limit, kDeadlineMax));
  auto call = kj::heap<InboundCall>(
      std::move(header), Payload(), deadline,
      [caller = kj::mv(paf.fulfiller)](CallOutcome&& outcome) mutable {
        if (auto* error = std::get_if<kj::Exception>(&outcome))
          return caller->reject(kj::mv(*error));
        if (std::holds_alternative<Payload>(outcome)) return caller->fulfill();
        caller->reject(Disconnected("the calling actor has been deactivated"));
      });
  call->Measure(times, began);
  auto late =
      self_.host.timer()
          .afterDelay(ToKj(deadline - began))
          .then([what = self_.Describe(*call), time = deadline - began]() -> kj::Promise<void> {
            return Overloaded(
                absl::StrCat("no answer from actor method ", what, " within ",
                             absl::FormatDuration(absl::Floor(time, absl::Milliseconds(1))),
                             " (running at this node)"));
          });
  read.answered = paf.promise.exclusiveJoin(kj::mv(late));
  WaitFor({kj::mv(call), ReadTicket()}, kj::mv(running));
}

// Keeps a read whose method has not ended yet, and ends the read when the method ends.
void ReadTurns::WaitFor(Read begun, kj::Promise<void> running) {
  const uint64_t number = next_++;
  auto& read = *(reads_[number] = std::make_unique<Read>(std::move(begun)));
  auto ended = [this, number](kj::Maybe<kj::Exception> failure) {
    End(*reads_.at(number), kj::mv(failure));
    auto retired = std::move(reads_.at(number));
    reads_.erase(number);
    DestroyLater(self_.tasks, std::move(retired));
    self_.turns.RunReady();
  };
  read.running = running
                     .then([ended]() mutable { ended(nullptr); },
                           [ended](kj::Exception&& e) mutable { ended(kj::mv(e)); })
                     .eagerlyEvaluate([this](kj::Exception&& e) { self_.OnBug(kj::mv(e)); });
}

void ReadTurns::End(Read& read, kj::Maybe<kj::Exception> failure) {
  --kept_.reads;
  if (read.call.get() == nullptr) return;  // Abandon() has dropped the call.
  read.call->NoteEnd();
  CallOutcome outcome;
  if (failure == nullptr && read.context.get() != nullptr) {
    failure = read.context->TakeResults([&] { return self_.Describe(*read.call); }, outcome);
  }
  KJ_IF_MAYBE (e, failure) outcome.emplace<kj::Exception>(kj::mv(*e));
  // Answer a caller in the same shard at once. The exception is a read that began without a read
  // lease: it must first wait for a confirmation that this copy is still the primary.
  if (read.call->header().local_epoch != 0 && read.ticket.confirmation == 0) {
    auto call = kj::mv(read.call);
    return calls_.FinishLocally(*call, std::move(outcome));
  }
  calls_.FinishWhenSafe(HoldKind::kRead, kj::mv(read.call), std::move(outcome), read.ticket);
}

void ReadTurns::EndOverdue(absl::Time now, kj::Function<kj::Exception(const std::string&)> error) {
  std::vector<uint64_t> overdue;
  for (auto& [number, read] : reads_) {
    read->seen = std::min(read->seen, now);
    if (now >= read->seen + self_.type.options.turn_limit) overdue.push_back(number);
  }
  for (uint64_t number : overdue) {
    auto it = reads_.find(number);
    if (self_.stopped || it == reads_.end()) continue;
    auto read = std::move(it->second);
    reads_.erase(it);
    read->running = nullptr;
    kj::Maybe<kj::Exception> failure;
    if (read->call.get() != nullptr) failure = error(self_.Describe(*read->call));
    End(*read, kj::mv(failure));
  }
  if (!overdue.empty() && !self_.stopped) self_.turns.RunReady();
}

void ReadTurns::Abandon() {
  for (auto& [number, read] : reads_) read->call = {};
}

std::string ReadTurns::Oldest() const {
  if (reads_.empty() || reads_.begin()->second->call.get() == nullptr) return "";
  return self_.Describe(*reads_.begin()->second->call);
}

absl::Time ReadTurns::OldestSeen() const {
  return reads_.empty() ? absl::InfiniteFuture() : reads_.begin()->second->seen;
}

}  // namespace troupe
