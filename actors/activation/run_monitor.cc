#include "troupe/actors/activation/run_monitor.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

kj::Exception StillRunning(const std::string& what, const std::string& why_paused) {
  return Overloaded(absl::StrCat(
      what,
      why_paused.empty()
          ? " is still running at its deadline; it may still take effect"
          : absl::StrCat(" is paused (", why_paused, "); see `troupe runs`. It may go on later"),
      ", and a retry under the same id would get its answer"));
}

}  // namespace

const Journal* RunMonitor::JournalOfRun() const {
  if (replay_.pending()) return replay_.journal();
  return kept_.open() ? kept_.turn->journal.get() : nullptr;
}

InboundCall* RunMonitor::CallOfRun() const {
  if (replay_.pending()) return replay_.call();
  return kept_.open() ? kept_.turn->call.get() : nullptr;
}

Id128 RunMonitor::IdOfRun() const {
  if (const Journal* journal = JournalOfRun()) return journal->run();
  if (replay_.pending()) return InboundId(kept_.begun->header);
  return kept_.Frame().inbound;
}

std::string RunMonitor::NameOfRun() const {
  if (replay_.pending()) return replay_.Name();
  if (kept_.turn->part == 0) return NameOfTurn();
  return absl::StrCat(self_.NameOfPartTurn(kept_.turn->part), " of ", self_.Name());
}

// ---- The regular check

absl::Time RunMonitor::AnswerLateClients(absl::Time now) {
  InboundCall* const call = CallOfRun();
  if (call == nullptr) return absl::InfiniteFuture();
  // An actor that has called by a letter waits for the real answer, however late that is (R1).
  if (IsLetter(call->header().id)) return absl::InfiniteFuture();
  const bool is_late = call->deadline() <= now;
  const auto error = [&] { return StillRunning(self_.Describe(*call), WhyPaused(now)); };
  if (is_late && !call->answered()) call->Finish(error());
  return std::min(
      is_late ? absl::InfiniteFuture() : call->deadline(),
      call->watcher ? call->watcher->EndLateRetries(*call, error) : absl::InfiniteFuture());
}

void RunMonitor::Look(absl::Time now, const Mailbox& mailbox) {
  if (paused_ || kept_.begun != nullptr) LogIfPaused(now);

  Turn* const run = kept_.in_run() ? kept_.turn : nullptr;
  if (run != nullptr && kept_.begun != nullptr && run->counted.get() == nullptr) {
    const size_t params = run->call.get() != nullptr ? run->call->params().size_bytes() : 0;
    run->counted =
        self_.worker.waiting_runs.Add({self_.id.type, run->code.occasion().place},
                                      WaitingRuns::kRunBytes + 2 * (kept_.state.size() + params));
  }

  // No actor waits for the call of a client, so only calls of actors can be part of a cycle.
  const size_t waiting = mailbox.size() - mailbox.calls_of_clients();
  const std::optional<uint64_t> link = waiting > 0 ? LinkOfTurn() : std::nullopt;
  if (!link) return cycles_.reset();
  if (cycles_ == nullptr) cycles_ = std::make_unique<CycleFinder>(self_);
  // Only runs have a journal that tells whether they have called an actor.
  const bool waits_for_others = run == nullptr || (run->journal && run->journal->has_called());
  cycles_->Look(now, {*link, waiting, waits_for_others});
}

void RunMonitor::LogIfPaused(absl::Time now) {
  const std::string why = WhyPaused(now);
  if (std::exchange(paused_, !why.empty()) || why.empty()) return;
  self_.host.log().Error("a run is paused, and holds its actor: see `troupe runs`",
                         {{"actor", self_.Name()}, {"run", NameOfRun()}, {"why", why}});
}

absl::Time RunMonitor::NextLook(absl::Time now) const {
  absl::Time next = cycles_ != nullptr ? cycles_->next_look() : absl::InfiniteFuture();
  if (const InboundCall* call = CallOfRun(); call != nullptr && call->deadline() > now)
    next = std::min(next, call->deadline());
  // The turn_limit does not end a turn that has had an effect.
  return kept_.has_effects() ? next : std::min(next, TurnSeen() + self_.type.options.turn_limit);
}

absl::Time RunMonitor::TurnSeen() const {
  return kept_.open() ? std::min(reads_.OldestSeen(), kept_.turn->seen) : reads_.OldestSeen();
}

// ---- Cycles

std::optional<uint64_t> RunMonitor::LinkOfTurn() {
  if (kept_.open()) return kept_.Frame().chain.back().turn;
  return kept_.reads > 0 ? std::optional<uint64_t>(0) : std::nullopt;
}

Payload RunMonitor::AnswerWaiters(const Payload& request, Mailbox& mailbox) {
  const Journal* const journal = JournalOfRun();
  return CycleFinder::Answer(
      request, self_.Now(),
      {.turn = LinkOfTurn(),
       .mailbox = mailbox,
       .claimed = journal ? journal->ListClaimed() : std::vector<ActorId>(),
       .claim = kept_.savepoint != nullptr ? &self_.parts->claim_waits : nullptr});
}

// ---- For operators

std::optional<RunReport> RunMonitor::Report(absl::Time now) const {
  if (!replay_.pending() && !kept_.in_run()) return std::nullopt;
  const absl::Time seen = replay_.pending() ? replay_.seen() : kept_.turn->seen;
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

// A run is paused if its replay cannot begin, or has begun and differs from the journal.
std::string RunMonitor::WhyPaused(absl::Time now) const {
  if (replay_.pending()) return replay_.WhyPaused();
  const Journal* const journal = JournalOfRun();
  return journal == nullptr ? "" : journal->WhyPaused(now);
}

// ---- For errors

std::string RunMonitor::NameOfTurn() const {
  if (!kept_.open()) return reads_.Oldest();
  const InboundCall* const call = kept_.turn->call.get();
  return call != nullptr ? self_.Describe(*call) : absl::StrCat(Running(), " of ", self_.Name());
}

std::string RunMonitor::Running() const {
  if (!kept_.open()) return replay_.pending() ? replay_.Name() : "nothing";
  const Turn& turn = *kept_.turn;
  switch (turn.kind) {
    case TurnKind::kActivate:
      return "its OnActivate";
    case TurnKind::kDeactivate:
      return "its OnDeactivate";
    case TurnKind::kTimer:
      return "a timer of its own";
    case TurnKind::kPart:
      return absl::StrCat(self_.NameOfPartTurn(turn.part), " of its own");
    case TurnKind::kErase:
    case TurnKind::kCall:
      break;
  }
  return turn.call.get() != nullptr ? self_.Describe(*turn.call) : "nothing";
}

std::string RunMonitor::WhoHolds() const {
  if (paused_) return ", which is paused: see `troupe runs`";
  return self_.holder() != nullptr ? self_.holder()->WhoHolds() : "";
}

}  // namespace troupe
