#include "troupe/actors/activation/read_turns.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "troupe/actors/activation/method_metadata.h"
#include "troupe/actors/activation/quarantine.h"
#include "troupe/actors/channels/held_letter.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/invariant.h"
#include "troupe/runtime/work.h"

namespace troupe {

void ReadTurns::Start(kj::Own<InboundCall> call) {
  // A read must not see the changes of a turn that may still fail.
  TROUPE_INVARIANT(!kept_.open(), self_.Name());
  ++kept_.reads;
  Read begun{kj::mv(call), self_.shard.commits.StartRead()};
  const CallHeader& header = begun.call->header();
  begun.call->NoteBegin();
  begun.context = std::make_unique<MethodContext>(begun.call->params(), origins_.OfTurns());
  starting_ = begun.call.get();
  UserCode::Occasion occasion = OccasionOf(header, self_.InfoOf(*begun.call));
  begun.code = occasion.call = UnusedCode(occasion.call);
  auto running = begun.tasks.Run(
      [&] { return object_.Dispatch(self_.code.For(occasion), header, *begun.context); });
  starting_ = nullptr;
  if (IsReadyNow(running)) return End(begun, nullptr);
  WaitFor(std::move(begun), kj::mv(running));
}

const InboundCall* ReadTurns::Current() {
  if (starting_ != nullptr) return starting_;
  const auto at = by_code_.find(UserCode::Current().occasion().call);
  return at == by_code_.end() ? nullptr : reads_.at(at->second)->call.get();
}

// Returns `wanted`, unless a running read has that code. Callers choose the ids of their calls, so
// without this one caller could make Current() take its read for that of another.
uint64_t ReadTurns::UnusedCode(uint64_t wanted) {
  while (wanted == 0 || by_code_.contains(wanted)) wanted = next_++;
  return wanted;
}

CallMetadata ReadTurns::Metadata() {
  if (const InboundCall* call = Current()) return MetadataForMethod(call->header().metadata, call);
  for (const auto& [number, read] : reads_) {
    if (read->call.get() == nullptr || read->call->header().metadata.empty()) continue;
    Throw(Failed(
        "cannot tell to which $readOnly call this code belongs: ask who calls in the method or "
        "in a coroutine, not in a callback of a promise"));
  }
  return {};
}

std::unique_ptr<ReadTurns::Read> ReadTurns::Take(uint64_t number) {
  by_code_.erase(reads_.at(number)->code);
  return std::move(reads_.extract(number).mapped());
}

// Keeps a read whose method has not ended yet, and ends the read when the method ends.
void ReadTurns::WaitFor(Read begun, kj::Promise<void> running) {
  const uint64_t number = next_++;
  auto& read = *(reads_[number] = std::make_unique<Read>(std::move(begun)));
  by_code_.emplace(read.code, number);
  auto ended = [this, number](kj::Maybe<kj::Exception> failure) {
    End(*reads_.at(number), kj::mv(failure));
    Take(number);
    self_.turns.RunReady();
  };
  read.running = self_.WhenOver(kj::mv(running), ended);
}

void ReadTurns::End(Read& read, kj::Maybe<kj::Exception> failure) {
  --kept_.reads;
  if (read.call.get() == nullptr) return;  // Abandon() has dropped the call.
  CallOutcome outcome = read.context->End({*read.call, &self_.type, &read.tasks}, failure,
                                          [&] { return self_.Describe(*read.call); });
  KJ_IF_MAYBE (error, failure) {  // The method's own error is final, whatever its kind.
    if (HeldLetter* letter = LetterOf(read.call->header().id))
      letter->has_run = IsFromCallee(*error);
  }
  // Answer a caller in the same shard at once. The exception is a read that began without a read
  // lease: it must first wait for a confirmation that this replica is still the primary.
  if (read.call->header().local_epoch != 0 && read.ticket.confirmation == 0) {
    auto call = kj::mv(read.call);
    return call->Finish(std::move(outcome));
  }
  calls_.FinishWhenSafe(kj::mv(read.call), std::move(outcome), read.ticket);
}

void ReadTurns::EndOverdue(absl::Time now, absl::Duration limit,
                           kj::Function<kj::Exception(const std::string&)> error) {
  std::vector<uint64_t> overdue;
  for (auto& [number, read] : reads_) {
    read->seen = std::min(read->seen, now);
    if (now >= read->seen + limit) overdue.push_back(number);
  }
  for (uint64_t number : overdue) {
    if (self_.stopped || !reads_.contains(number)) continue;
    const auto read = Take(number);
    read->running = {};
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
