// Activation: replays a run that a failover or a move has cut short, and lets an operator deal with
// one that cannot go on (docs/protocol.md P6.21, docs/channels.md R6).
//
// Before a run's first effect leaves, the replicas store which run it is. The next primary replays
// it before any other turn, so it starts from the same state as the first time.
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/actors/channels/held_letter.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"

namespace troupe {
namespace {

// A move waits so long for a run that the next primary could replay. A replay sends open requests
// again to services outside, so it is better if the run ends here.
constexpr absl::Duration kMoveWaitsForRun = absl::Seconds(1);

}  // namespace

// ---- At the primary on which the run begins

void Activation::OnShared() {
  if (kept_.begun != nullptr || Mutated(kBegunOutsideBatch)) return;
  auto begun = std::allocate_shared<BegunTurn>(Recycler<char>());
  if (const InboundCall* call = CallOfTurn(); call == nullptr) {
    begun->kind = BegunTurn::Kind::kPart;
    begun->table = turn_->part;
    begun->note = turn_->note;
  } else {
    const bool letter = IsLetter(call->header().id);
    begun->kind = letter ? BegunTurn::Kind::kLetter : BegunTurn::Kind::kCall;
    begun->header = call->header();
    begun->header.sending.ended.clear();
    begun->deadline = call->deadline();
    letter ? begun->header.chain.clear() : turn_->journal->KeepParams(call->params());
  }
  kept_.begun = std::move(begun);
  kept_.MarkDirty();
}

void Activation::ForgetBegunTurn() {
  if (std::exchange(kept_.begun, nullptr) != nullptr) kept_.MarkDirty();
}

bool Activation::MayBeLeftToReplay() const {
  if (kept_.begun == nullptr || kept_.reads > 0) return false;
  return turn_ == nullptr || (kept_.in_run() && self_.Now() - turn_->seen >= kMoveWaitsForRun);
}

// ---- At the next primary

void Activation::FindCutTurn() {
  cut_ = std::make_unique<CutTurn>();
  cut_->journal = self_.shard.journals().Find(self_.id);
  if (kept_.begun->kind != BegunTurn::Kind::kPart) cut_->call = self_.shard.Reopen(*kept_.begun);
}

// The call of the run can be on its way to the actor already when the actor is activated.
bool Activation::IsOfCutTurn(const InboundCall& call) const {
  return cut_->call.get() == nullptr && kept_.begun->kind != BegunTurn::Kind::kPart &&
         InboundId(call.header()) == InboundId(kept_.begun->header);
}

// Returns the reason why this program must not run the call of the cut turn, if there is any.
std::optional<kj::Exception> Activation::WhyNotReplayed() const {
  if (cut_->call.get() == nullptr) return std::nullopt;
  const CallHeader& header = cut_->call->header();
  if (self_.type.FindMethod(header.interface_id, header.method_id) == nullptr) {
    return Unimplemented(absl::StrCat("the program on node ", self_.worker.node(),
                                      " lacks the method ", header.method_id, " of ",
                                      self_.type.name));
  }
  return cut_->is_retried ? std::nullopt : Refusal(*cut_->call);
}

// Returns false if the run is paused.
bool Activation::StartCutTurn() {
  if (const auto why = WhyNotReplayed()) return RefuseCutTurn(*why);
  if (kept_.begun->kind == BegunTurn::Kind::kPart) {
    WakePart(kept_.begun->table, kept_.begun->note);
  } else if (auto call = kj::mv(cut_->call); call.get() != nullptr) {
    call->ExtendDeadline(self_.Now() + kDeadlineDefault);  // The failover has used up its time.
    StartMutating(kj::mv(call));
  }
  if (cut_ == nullptr) return true;  // BeginTurn() has taken it.
  if (cut_->has_effects()) {
    self_.host.log().Error(
        "a method is left half done, because its call is no longer stored",
        {{"actor", self_.Name()}, {"effect", cut_->journal->DescribeEffects()[0]}});
  }
  DropCutTurn();
  return true;
}

// Returns false, and does nothing, if the run has an effect.
bool Activation::RefuseCutTurn(const kj::Exception& why) {
  if (cut_->has_effects()) return false;
  if (auto call = kj::mv(cut_->call); call.get() != nullptr)
    calls_.Answer(kj::mv(call), kj::cp(why), CallAnswers::Retry::kRunsAgain);
  DropCutTurn();
  return true;
}

// Ends the run for good, without running any more of it.
void Activation::EndCutTurn(const kj::Exception& why) {
  if (auto call = kj::mv(cut_->call); call.get() != nullptr) {
    MarkAsDropped(*call);
    calls_.Answer(kj::mv(call), kj::cp(why));
  }
  DropCutTurn();
}

void Activation::DropCutTurn() {
  if (const auto cut = std::move(cut_); cut->journal != nullptr) cut->journal->Forget();
  ForgetBegunTurn();
}

// ---- For operators

const Journal* Activation::JournalOfRun() const {
  return cut_ != nullptr ? cut_->journal.get() : turn_ != nullptr ? turn_->journal.get() : nullptr;
}

std::string Activation::WhyPaused(absl::Time now) const {
  if (cut_ == nullptr) return JournalOfRun() == nullptr ? "" : JournalOfRun()->WhyPaused(now);
  if (!cut_->has_effects()) return "";
  if (unfit()) return parts_->unfit();
  if (const auto why = WhyNotReplayed())
    return absl::StrReplaceAll(Words(*why), {{kCallIsGivenUp, ": "}});
  if (const auto why = self_.worker.quarantine().Suspension(self_.id); why && !cut_->is_retried)
    return Words(*why);
  return self_.supervisor != nullptr && !object_.ready ? self_.supervisor->last_error() : "";
}

void Activation::LogIfPaused(absl::Time now) {
  const std::string why = WhyPaused(now);
  if (std::exchange(pause_is_logged_, !why.empty()) || why.empty()) return;
  self_.host.log().Error("a run is paused, and holds its actor: see `troupe runs`",
                         {{"actor", self_.Name()}, {"run", NameOfRun()}, {"why", why}});
}

std::string Activation::NameOfRun() const {
  if (cut_ == nullptr && turn_->part != 0)
    return absl::StrCat(NamesOf(turn_->part).turn, " of ", self_.Name());
  if (cut_ == nullptr) return OpenTurn();
  const BegunTurn& begun = *kept_.begun;
  if (begun.kind == BegunTurn::Kind::kPart)
    return absl::StrCat(NamesOf(begun.table).turn, " of ", self_.Name());
  const MethodInfo* method =
      self_.type.FindMethod(begun.header.interface_id, begun.header.method_id);
  return absl::StrCat(method != nullptr ? method->name : "a call", " on ", self_.Name());
}

InboundCall* Activation::CallOfRun() const {
  return cut_ != nullptr ? cut_->call.get() : turn_ != nullptr ? turn_->call.get() : nullptr;
}

Id128 Activation::IdOfRun() const {
  if (const Journal* journal = JournalOfRun()) return journal->run();
  if (cut_ != nullptr) return InboundId(kept_.begun->header);
  return turn_->call.get() != nullptr ? InboundId(turn_->call->header()) : turn_->frame.inbound;
}

std::optional<RunReport> Activation::ReportRun(absl::Time now) const {
  if (cut_ == nullptr && !kept_.in_run()) return std::nullopt;
  const absl::Time seen = cut_ != nullptr ? cut_->seen : turn_->seen;
  RunReport out{.id = DerivedId(IdOfRun(), self_.id, 0, 0, 0),
                .actor = self_.id,
                .what = NameOfRun(),
                .age = now - std::min(seen, now),
                .why_paused = WhyPaused(now)};
  if (const Journal* journal = JournalOfRun()) {
    out.waits_for = journal->DescribeWait();
    out.effects = journal->DescribeEffects();
  }
  if (const InboundCall* call = CallOfRun()) {
    out.interface_id = call->header().interface_id;
    out.method_id = call->header().method_id;
    out.params = call->params();
  }
  return out;
}

absl::Status Activation::RetryRun(Recorded recorded) {
  if (WhyPaused(self_.Now()).empty())
    return absl::FailedPreconditionError(absl::StrCat("no run of ", self_.Name(), " is paused"));
  if (cut_ == nullptr) RewindTurn();
  cut_->is_retried = true;
  if (recorded == Recorded::kAreAccepted) cut_->journal->AcceptRecordedEffects();
  if (self_.suspended()) (void)failures_.Release();
  pause_is_logged_ = false;
  RunReadySoon();
  return absl::OkStatus();
}

// Undoes the execution of the run, and leaves the run as a failover would.
void Activation::RewindTurn() {
  turn_->journal->Detach();
  turn_->running = {};  // Cancels the method while the actor's object still exists.
  cut_ = std::make_unique<CutTurn>();
  cut_->call = kj::mv(turn_->call);
  cut_->journal = turn_->journal;
  if (cut_->call.get() != nullptr) cut_->call->NoteEnd();
  if (turn_->part != 0) (void)parts_->OnTurnEnd(turn_->part, ActorPart::Next::kRetry);
  auto closed = std::move(turn_);
  kept_.turn = nullptr;
  DropObject();
  kept_.GoBack(*closed);
  DestroyLater(self_.tasks, std::move(closed));
}

absl::Status Activation::EndRun() {
  const auto run = ReportRun(self_.Now());
  if (!run) return absl::FailedPreconditionError(absl::StrCat(self_.Name(), " runs no method"));
  const kj::Exception why =
      Failed(absl::StrCat("an operator has ended ", run->what, "; its own changes are undone",
                          run->effects.empty() ? "" : ", but what it has changed elsewhere stays"),
             ErrorCode::kEnded);
  self_.host.log().Warning("an operator has ended a run",
                           {{"run", run->what}, {"effects", absl::StrJoin(run->effects, "; ")}});
  if (cut_ == nullptr) {
    EndOpenTurn(why, Dropped::kYes);
    return absl::OkStatus();
  }
  if (turn_ != nullptr) EndOpenTurn(why, Dropped::kYes);  // Its OnActivate().
  if (cut_ == nullptr) return absl::OkStatus();
  if (kept_.begun->kind == BegunTurn::Kind::kPart && !unfit()) {
    const TableId part = kept_.begun->table;
    if (Parts().Wake(part, kept_.begun->note)) TellPartOfFailure(part, why, /*is_final=*/true);
  }
  EndCutTurn(why);
  AnnounceWake();
  RunReadySoon();
  return absl::OkStatus();
}

}  // namespace troupe
