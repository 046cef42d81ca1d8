#include "troupe/actors/activation/call_answers.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/channels/shard_channels.h"
#include "troupe/rpc/status.h"

namespace troupe {

void MarkAsDropped(const InboundCall& call) {
  if (HeldLetter* letter = LetterOf(call.header().id)) letter->dropped = true;
}

kj::Exception EndedByErasure(const std::string& call) {
  return Failed(absl::StrCat("Erased: ", call, " was ended by an erasure of its actor"),
                ErrorCode::kEnded);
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

size_t CallAnswers::DropTold(Mailbox& mailbox, const kj::Exception& why) {
  auto calls =
      mailbox.TakeCalls([](const InboundCall& call) { return IsToldLetter(call.header().id); });
  for (auto& call : calls) {
    MarkAsDropped(*call);
    call->Finish(kj::cp(why));
  }
  return calls.size();
}

void CallAnswers::EndAllByErasure(Mailbox& mailbox) {
  for (auto& entry : mailbox.TakeAll()) {
    if (entry.call.get() == nullptr) continue;
    kj::Exception why = EndedByErasure(self_.Describe(*entry.call));
    MarkAsDropped(*entry.call);
    if (entry.call->header().claim != nullptr || self_.IsRead(*entry.call)) {
      entry.call->Finish(kj::mv(why));
    } else {
      // The error is stored, so that a retry of the call does not run on the empty actor.
      Answer(kj::mv(entry.call), kj::mv(why));
    }
  }
}

// A client that hears the error of its own method knows what to make of it, so that case is only
// logged. The other cases leave a dead letter: the client may have left, or the error is troupe's
// and says nothing about the work that is half done.
void CallAnswers::ReportHalfDone(const InboundCall& call, const kj::Exception& why,
                                 const Journal& journal, bool was_replay) {
  // A declared error is an outcome like any other, for a client that still waits.
  if (internal::FindValue(why) && !call.answered()) return;
  const bool is_of_troupe =
      why.getType() != kj::Exception::Type::FAILED || ErrorCodeOf(why) != ErrorCode::kNone;
  if (call.answered() || was_replay || is_of_troupe) {
    return self_.KeepDeadLetter({.what = self_.Describe(call),
                                 .error = Words(why),
                                 .effects = journal.DescribeEffects(),
                                 .actor = self_.id,
                                 .interface_id = call.header().interface_id,
                                 .method_id = call.header().method_id,
                                 .params = call.params()});
  }
  if (const auto held_back = self_.worker.retry_warnings().Admit(self_.Now())) {
    self_.host.log().Warning("a method has thrown after an effect, which stays",
                             {{"call", self_.Describe(call)},
                              {"effect", journal.DescribeEffects().front()},
                              {"error", Words(why)},
                              {"not_logged", *held_back}});
  }
}

void CallAnswers::Answer(kj::Own<InboundCall> call, CallOutcome&& outcome, Retry retry) {
  const CallHeader& header = call->header();
  if (HeldLetter* letter = LetterOf(header.id)) {
    // The answer to a letter is a letter, too, which leaves the shard only when it is safe.
    letter->has_run |= retry == Retry::kGetsThisAnswer;
    return call->Finish(std::move(outcome));
  }
  if (header.local_epoch != 0) {  // Nobody retries a local call.
    if (!kept_.open()) return call->Finish(std::move(outcome));
  } else if (retry == Retry::kGetsThisAnswer) {
    self_.shard.channels().StoreOutcome(header, outcome, self_.type.options.idempotency_ttl);
  }
  kept_.MarkDirty();  // The answer waits for the batch that stores it.
  FinishWhenSafe(kj::mv(call), std::move(outcome));
}

void CallAnswers::FinishWhenSafe(kj::Own<InboundCall> call, CallOutcome outcome,
                                 ReadTicket ticket) {
  self_.shard.commits.Answer(kj::mv(call), std::move(outcome), kept_.Needed(ticket));
}

}  // namespace troupe
