#include "troupe/actors/activation/nested_calls.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/late_calls.h"
#include "troupe/rpc/status.h"

namespace troupe {

void SayStillRunning(const ActorSelf& self, InboundCall& call) {
  if (IsLetter(call.header().id) || call.answered()) return;
  call.Finish(
      Overloaded(absl::StrCat(self.Describe(call),
                              " is still running at its deadline; it goes on, and a retry under "
                              "the same id would get its answer")));
}

kj::Exception CallCycle(const ActorSelf& self, const InboundCall& call) {
  std::string path;
  for (const auto& link : call.header().chain) {
    absl::StrAppend(&path, self.worker.NameOf(link.actor), " -> ");
  }
  return Failed(absl::StrCat("call cycle: ", path, self.id.ToString(self.type.name),
                             "; the first of them waits for the last. Use Tell(), which does not "
                             "wait, or make the method that is called back $Troupe.reentrant"));
}

bool NestedCalls::Contains(const ChainLink& link) const {
  parts_.kept.Frame();
  if (parts_.kept.turn->frame.chain.back().turn == link.turn) return true;
  return std::ranges::any_of(
      runs_, [&link](const auto& run) { return run->frame.chain.back().turn == link.turn; });
}

void NestedCalls::Add(kj::Own<InboundCall> call) {
  named_.insert(parts_.self.OwnLink(*call)->turn);
  waiting_.push_back(kj::mv(call));
}

// ---- How nested calls begin

TurnFrame& NestedCalls::Innermost() const {
  return runs_.empty() ? parts_.kept.Frame() : runs_.back()->frame;
}

// A repeated run must first come to the step that has caused the call.
bool NestedCalls::MayStart(const InboundCall& call) const {
  const ActorSelf& self = parts_.self;
  const ChainLink* const link = self.OwnLink(call);
  const ActorId& callee = link == &call.header().chain.back() ? self.id : link[1].actor;
  const TurnFrame& frame = Innermost();
  return link->turn == frame.chain.back().turn &&
         !self.shard.journals().IsCatchingUp(self.id, frame.inbound, callee);
}

void NestedCalls::Run() {
  while (!parts_.self.stopped && !closed_ && !cut_ && waiting_.size() > held_) {
    if (!named_.contains(Innermost().chain.back().turn)) return;  // Or the search is quadratic.
    auto next = waiting_.begin();
    for (size_t left = waiting_.size() - held_; !MayStart(**next); ++next) {
      if (--left == 0) return;
    }
    auto call = kj::mv(*next);
    waiting_.erase(next);
    if (!parts_.calls.WaitedInVain(*call, parts_.self.Now())) Start(kj::mv(call));
  }
}

void NestedCalls::ReleaseOldest() {
  --held_;
  Run();
}

void NestedCalls::Start(kj::Own<InboundCall> call) {
  const auto& [self, kept, calls, origins, object] = parts_;
  const auto& header = call->header();
  const uint64_t relay = Innermost().relay;
  NestedRun& run = *runs_.emplace_back(std::make_unique<NestedRun>());
  TurnFrame& frame = *kept.turn->callbacks.emplace_back(self.CodeFor(*call), &run.frame).second;
  frame.Identify(self.id, InboundId(header), header.chain);
  frame.deadline = call->deadline();
  frame.metadata = header.metadata;
  frame.read_only = self.InfoOf(*call).read_only;
  frame.relay = relay;
  call->NoteBegin();
  run.before = kept.TakeSnapshot();
  run.context = kj::refcounted<MethodContext>(call->params(), origins.OfTurns());
  run.call = kj::mv(call);
  auto over = [this, &run](kj::Maybe<kj::Exception> failure) {
    run.over = true;
    run.failure = kj::mv(failure);
    EndThoseOver();
  };
  auto running = kj::evalNow([&] {
    if (!run.frame.read_only) run.state_before = parts_.object.Encode();
    parts_.kept.turn->starts_read = run.frame.read_only;
    KJ_DEFER(parts_.kept.turn->starts_read = false);
    return parts_.object.Dispatch(*run.call, *run.context);
  });
  run.running = self.WhenOver(kj::mv(running), over);
}

// Ends the nested calls whose methods are done. Begins with the innermost call, because a call ends
// only after the calls that run within it.
void NestedCalls::EndThoseOver() {
  if (parts_.self.stopped) return;
  while (!runs_.empty() && runs_.back()->over) {
    auto run = std::move(runs_.back());
    runs_.pop_back();
    parts_.kept.turn->callbacks.pop_back();
    End(*run);
    if (parts_.self.stopped) return;
  }
  Run();
  if (closed_ || !runs_.empty()) return;
  KJ_IF_MAYBE (end, end_) {
    auto end_turn = kj::mv(*end);
    end_ = nullptr;
    end_turn();
  }
}

// ---- How nested calls end

void NestedCalls::End(NestedRun& run) {
  auto call = kj::mv(run.call);
  call->NoteEnd();
  auto failure = kj::mv(run.failure);
  CallOutcome outcome = run.context->Outcome(failure, [&] { return parts_.self.Describe(*call); });
  if (!run.frame.read_only) Keep(run, failure, outcome, *call);
  using enum Journals::Attempt;
  if (const auto id = run.frame.RunWithSteps())
    parts_.kept.EndRun(*id, IsMadeAgain(call->header().id, failure) ? kFailed : kLast);
  if (!run.frame.read_only && IsLetter(call->header().id)) return call->Finish(std::move(outcome));
  parts_.calls.FinishWhenSafe(kj::mv(call), std::move(outcome));
}

// Called when a nested call (a callback that runs within a waiting turn) ends. If it has changed
// the actor, saves all changes of the turn so far. Otherwise a failover would
// lose the change: the turn would run again, but the nested call, already answered, would not. If
// the nested call has changed the actor and then failed, makes the whole turn fail, because the
// changes of one nested call cannot be undone alone.
void NestedCalls::Keep(NestedRun& run, kj::Maybe<kj::Exception>& failure, CallOutcome& outcome,
                       const InboundCall& call) {
  const auto& self = parts_.self;
  bool changed = true;
  auto unsaved = kj::runCatchingExceptions([&] { changed = HasChanged(run); });
  const bool kept = changed && (failure == nullptr || parts_.kept.KeepsFailures()) &&
                    !self.mutations.nested_not_kept;
  if (unsaved == nullptr && kept) unsaved = self.turns.Persist();
  if (failure == nullptr) failure = kj::mv(unsaved);
  KJ_IF_MAYBE (e, failure) {
    if (changed && spoiled_ == nullptr) {
      spoiled_ = Failed(absl::StrCat(
          "the turn is undone, because a method that ran within it had changed ", self.Name(),
          " and then failed: let this method fail before it changes anything; its error: ",
          Words(*e)));
    }
    outcome.emplace<kj::Exception>(kj::cp(*e));
  }
  parts_.calls.Store(call, &outcome);
  parts_.kept.MarkDirty();
}

bool NestedCalls::HasChanged(const NestedRun& run) const {
  return parts_.kept.TakeSnapshot() != run.before || !run.state_before ||
         parts_.object.Encode() != *run.state_before;
}

void NestedCalls::StoreInterrupted() {
  for (const auto& run : runs_) {
    if (!run->frame.read_only) parts_.calls.Store(*run->call, nullptr);
  }
}

void NestedCalls::CutShort(const kj::Exception& why) {
  cut_ = true;
  for (auto& run : runs_) {
    run->running = {};
    if (std::exchange(run->over, true)) continue;
    run->failure = kj::cp(why);
  }
  EndThoseOver();
}

void NestedCalls::CheckDeadlines(absl::Time now, const std::function<std::string()>& running) {
  for (auto& call : TakeLateCalls(waiting_, now)) {
    const auto why = absl::StrCat(parts_.self.Describe(*call),
                                  " did not get its turn before its deadline: ", running(),
                                  " runs, and another call runs within it");
    call->Finish(Overloaded(why));
  }
  if (closed_) return;
  for (auto& run : runs_) {
    if (run->call.get() == nullptr || run->call->deadline() > now) continue;
    SayStillRunning(parts_.self, *run->call);
  }
  Run();
}

NestedCalls::Queue NestedCalls::Close() {
  closed_ = true;
  return std::move(waiting_);
}

void NestedCalls::Abandon() {
  parts_.kept.turn->callbacks.clear();
  for (auto& run : runs_) run->call = {};
  waiting_.clear();  // Dropped calls go back to their callers, which send them again.
}

}  // namespace troupe
