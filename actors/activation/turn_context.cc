#include "troupe/actors/activation/turn_context.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

// Returns the log for the actor's own code. Each line of this log names the actor, the call that
// the actor runs, and the trace id of this call.
const Log& TurnContext::log() const {
  const uint64_t turn = kept_.open() ? kept_.turn->number : 0;
  if (log_ != nullptr && log_turn_ == turn) return *log_;
  std::vector<LogField> fields = {{"actor", self_.Name()}};
  if (kept_.open()) {
    fields.emplace_back("call", kept_.Frame().inbound.ToString());
    constexpr size_t kTraceAt = 3, kTraceSize = 32;  // In a W3C traceparent.
    const std::string_view trace = kept_.turn->metadata.Find("traceparent");
    if (trace.size() > kTraceAt + kTraceSize) {
      fields.emplace_back("trace", trace.substr(kTraceAt, kTraceSize));
    }
  }
  log_turn_ = turn;
  if (log_ == nullptr) {
    log_ = std::make_unique<Log>(self_.host.log().With(std::move(fields)));
  } else {
    *log_ = self_.host.log().With(std::move(fields));  // Keeps earlier references valid.
  }
  return *log_;
}

std::string TurnContext::KeyBeside(std::string_view name) const {
  return ::troupe::KeyBeside(self_.id, name);
}

ModuleContext::NodeParts TurnContext::node() { return {self_.host, self_.type.extensions}; }

std::optional<Id128> TurnContext::TakeEffectId(const std::string& target) {
  const ActorId outside{0, target};
  if (!kept_.in_run()) return std::nullopt;
  return kept_.Frame().TakeId(outside, kActivationInterface, 0);
}

ModuleContext::Effect TurnContext::BeginEffect(std::string_view called) {
  kept_.RequireFinal(called);
  if (kept_.in_run()) kept_.MarkDirty();  // The request waits for the journal's batch.
  return {kept_.EarlierSafe(), kept_.has_effects() && kept_.turn->unattended};
}

ActorAccess& TurnContext::Access(std::string_view) {
  // A stopped activation must not read its rows. Another node may have become the primary, and the
  // store may then mix that node's newer rows with those that this activation remembers.
  if (self_.stopped) Throw(Disconnected("the actor has been deactivated"));
  return self_.turns.Parts();
}

// ---- Time

ActorTimer TurnContext::AddTimer(TimerOptions options, ActorTimer::Work work) {
  return timers_.Start(options, kj::mv(work));
}

// ---- The end of the object or the actor

void TurnContext::Deactivate() {
  kept_.RequireTurn("Deactivate()");
  kept_.RequireFinal("Deactivate()");
  kept_.turn->deactivates = true;
}

void TurnContext::Erase() {
  kept_.RequireTurn("Erase()");
  kept_.RequireFinal("Erase()");
  const bool has_rows = kept_.agenda != nullptr && *kept_.agenda != Agenda();
  const bool stored = !kept_.state.empty() || has_rows;
  // An OnActivate() that erased each new actor would keep all calls from running.
  if (kept_.turn->kind == TurnKind::kActivate && !stored) return;
  kept_.turn->erases = true;
}

// ---- ParentSide: what children need

ParentSide::Within TurnContext::CallsWithin() const {
  if (!kept_.open()) {
    const InboundCall* read = kept_.reads > 0 ? self_.turns.CallOfRead() : nullptr;
    return read == nullptr ? Within() : Within{.metadata = read->header().metadata};
  }
  // A child's time-out reaches the method, so it must not depend on the deadline of the method's
  // caller. Otherwise an impatient caller could make the method fail halfway.
  return {kept_.Frame().chain, absl::InfiniteFuture(), kept_.turn->metadata};
}

void TurnContext::RunLater(kj::Function<void()> work) {
  if (closed_) return work();
  self_.tasks.add(kj::evalLater(kj::mv(work)));
}

kj::Promise<Payload> TurnContext::CallOut(CallHeader header, Payload params, absl::Time deadline) {
  if (self_.stopped) return Disconnected("the calling actor has been deactivated");
  return origins_.CallWithoutTurn(std::move(header), std::move(params), deadline);
}

}  // namespace troupe
