#include "troupe/actors/activation/call_answers.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"

namespace troupe {

void MarkAsDropped(const InboundCall& call) {
  if (HeldLetter* letter = LetterOf(call.header().id)) letter->dropped = true;
}

bool CallAnswers::WaitedInVain(InboundCall& call, absl::Time now) {
  const char* why = call.WhyTooLate(now);
  if (why != nullptr) call.Finish(Overloaded(absl::StrCat(self_.Describe(call), why)));
  return why != nullptr;
}

void CallAnswers::EndLateCalls(Mailbox& mailbox, absl::Time now,
                               kj::Function<std::string()> blocker) {
  const size_t waiting = mailbox.size();
  for (auto& call : mailbox.TakeLate(now)) {
    call->Finish(Overloaded(absl::StrCat(self_.Describe(*call),
                                         " did not get its turn before its deadline: ", waiting,
                                         " calls wait", blocker())));
  }
}

void CallAnswers::Answer(kj::Own<InboundCall> call, CallOutcome&& outcome, Retry retry) {
  if (retry == Retry::kGetsThisAnswer)
    self_.shard.StoreOutcome(call->header(), outcome, self_.type.options.idempotency_ttl);
  if (IsLetter(call->header().id)) return call->Finish(std::move(outcome));  // By a letter, too.
  kept_.MarkDirty();  // The answer waits for the batch that stores it.
  if (call->header().local_epoch != 0 && !kept_.open()) return call->Finish(std::move(outcome));
  FinishWhenSafe(kj::mv(call), std::move(outcome));
}

void CallAnswers::FinishWhenSafe(kj::Own<InboundCall> call, CallOutcome outcome,
                                 ReadTicket ticket) {
  const SafePoint needed = kept_.Needed(ticket);
  if (self_.shard.IsSafe(needed)) return call->Finish(std::move(outcome));
  self_.shard.Hold(needed, [call = kj::mv(call), outcome = std::move(outcome)](bool ok) mutable {
    if (ok) call->Finish(std::move(outcome));
  });
}

}  // namespace troupe
