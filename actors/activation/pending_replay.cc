#include "troupe/actors/activation/pending_replay.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/newer_calls.h"
#include "troupe/actors/channels/shard_channels.h"
#include "troupe/rpc/status.h"

namespace troupe {

void PendingReplay::Load() {
  run_ = std::make_unique<Run>();
  run_->journal = self_.shard.channels().journals().Find(self_.id);
  if (kept_.begun->kind != BegunTurn::Kind::kPart)
    run_->call = self_.shard.channels().Reopen(*kept_.begun);
}

void PendingReplay::TakeOver(Turn& turn) {
  run_ = std::make_unique<Run>();
  run_->call = kj::mv(turn.call);
  run_->journal = turn.journal;
  if (call() != nullptr) call()->NoteEnd();
}

bool PendingReplay::Adopt(kj::Own<InboundCall>& call) {
  if (run_->call.get() != nullptr || kept_.begun->kind == BegunTurn::Kind::kPart ||
      InboundId(call->header()) != InboundId(kept_.begun->header))
    return false;
  run_->call = kj::mv(call);
  return true;
}

std::optional<kj::Exception> PendingReplay::WhyForbidden() const {
  if (call() == nullptr) return std::nullopt;
  const CallHeader& header = call()->header();
  if (self_.type.FindMethod(header.interface_id, header.method_id) == nullptr) {
    return Unimplemented(absl::StrCat("the program on node ", self_.worker.node(),
                                      " lacks the method ", header.method_id, " of ",
                                      self_.type.name));
  }
  if (const auto why = HoldNewerParams(self_, self_.InfoOf(*call()), call()->params());
      !why.empty())
    return Unimplemented(why);
  return forced() ? std::nullopt : self_.WhyQuarantined(*call());
}

std::shared_ptr<Journal> PendingReplay::HandOver() {
  return std::move(std::exchange(run_, nullptr)->journal);
}

bool PendingReplay::Refuse(const kj::Exception& why) {
  if (has_effects()) return false;
  if (auto call = TakeCall(); call.get() != nullptr)
    calls_.Answer(kj::mv(call), kj::cp(why), CallAnswers::Retry::kRunsAgain);
  Forget();
  return true;
}

void PendingReplay::End(const kj::Exception& why) {
  if (auto call = TakeCall(); call.get() != nullptr) {
    MarkAsDropped(*call);
    calls_.Answer(kj::mv(call), kj::cp(why));
  }
  Forget();
}

void PendingReplay::GiveUp() {
  if (has_effects()) {
    self_.KeepDeadLetter({.what = Name(),
                          .error = "it is left half done, because its call is no longer stored",
                          .effects = journal()->DescribeEffects(),
                          .actor = self_.id});
  }
  Forget();
}

void PendingReplay::Forget() {
  if (const auto run = std::move(run_); run->journal != nullptr) run->journal->Forget();
  kept_.ForgetBegunTurn();
}

void PendingReplay::Force(Recorded effects) {
  run_->forced = true;
  if (effects == Recorded::kAreAccepted) run_->journal->AcceptRecordedEffects();
}

std::string PendingReplay::Name() const {
  const BegunTurn& begun = *kept_.begun;
  if (begun.kind == BegunTurn::Kind::kPart)
    return absl::StrCat(self_.NameOfPartTurn(begun.table), " of ", self_.Name());
  const MethodInfo* method =
      self_.type.FindMethod(begun.header.interface_id, begun.header.method_id);
  return absl::StrCat(method != nullptr ? method->name : "a call", " on ", self_.Name());
}

std::string PendingReplay::WhyPaused() const {
  if (!has_effects()) return "";
  if (self_.unfit()) return self_.parts->unfit();
  if (const auto why = WhyForbidden())
    return absl::StrReplaceAll(Words(*why), {{kCallIsGivenUp, ": "}});
  if (const auto why = self_.worker.quarantine().Suspension(self_.id); why && !forced())
    return Words(*why);
  // The run is also paused while the actor's object cannot be created.
  return self_.supervisor != nullptr && !object_.ready() ? self_.supervisor->last_error() : "";
}

}  // namespace troupe
