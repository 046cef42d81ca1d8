#include "troupe/actors/activation/refusals.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/activation/newer_calls.h"
#include "troupe/actors/activation/storage_quota.h"
#include "troupe/actors/activation/turn_memory.h"
#include "troupe/actors/calls/caller_address.h"
#include "troupe/actors/calls/interception.h"
#include "troupe/actors/credentials.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// A user of a public port can call through all nodes at once, so only the actor can see to it that
// the user leaves room in its mailbox.
constexpr size_t kMailboxOfOwnerMax = kMailboxMax / 4;

bool OwnerHasItsPart(const Mailbox& mailbox, const InboundCall& call) {
  const std::string_view owner = PublicOwnerOf(call.header().metadata);
  size_t count = 0;
  for (size_t i = 0; !owner.empty() && i < mailbox.size(); ++i) {
    const InboundCall* waiting = mailbox.at(i).call.get();
    count += waiting != nullptr && PublicOwnerOf(waiting->header().metadata) == owner;
  }
  return count >= kMailboxOfOwnerMax;
}

// Returns how many calls may wait at an actor before `call` is refused.
size_t MailboxLimitFor(const InboundCall& call) {
  // A calling actor that cannot give up would retry a refused call for ever. The call would then
  // wait outside the mailbox, where no search for cycles finds it.
  const CallChain& chain = call.header().chain;
  if (!chain.empty() && (chain.back().has_effects || call.deadline() == absl::InfiniteFuture()))
    return SIZE_MAX;
  return IsFromActor(call) ? kMailboxOfActorsMax : kMailboxMax;
}

}  // namespace

CallRefusal ActorRefusals::Check(InboundCall& call) const {
  if (self_.stopped) return ComeAgain();
  if (auto refusal = CheckHold(call)) return refusal;
  if (auto refusal = CheckFitness(call)) return refusal;
  if (IsForPart(call)) return CheckCallForPart(call);
  // These come before the interceptors, because one of those may be the code that has crashed.
  if (auto refusal = CheckCycle(call)) return refusal;
  if (auto refusal = CheckQuarantine(call)) return refusal;
  if (auto refusal = CheckOverload(call)) return refusal;
  if (auto refusal = RunInterceptors(call)) return refusal;
  // These come after the interceptors, because they reveal something about the actor.
  if (auto refusal = CheckSuspension()) return refusal;
  return CheckNewerParams(call);
}

CallRefusal ActorRefusals::CheckRoom(const InboundCall& call) const {
  if (IsForPart(call)) return CheckRoomAtPart(call);
  if (auto refusal = CheckStorage(call)) return refusal;
  return CheckMailbox(call);
}

CallRefusal CheckTimeLeft(const ActorSelf& self, InboundCall& call, absl::Time now) {
  const char* why = call.WhyTooLate(now);
  if (why == nullptr) return std::nullopt;
  return Overloaded(absl::StrCat(self.Describe(call), why));
}

Moved ActorRefusals::ComeAgain() const { return {self_.worker.map().version, kHeldForRepair}; }

// ---- Whether the actor may run the call

// A cluster that is held only answers reads of final state (P6.33).
inline CallRefusal ActorRefusals::CheckHold(const InboundCall& call) const {
  if (!self_.shard.phase().held) return std::nullopt;
  const bool reads = !IsForPart(call) && self_.IsRead(call);
  if (reads && actor_.kept.savepoint == nullptr) return std::nullopt;
  return Overloaded(
      absl::StrCat(self_.Describe(call), " did not run: ",
                   reads ? "the actor is in an open transaction, and " : "", kClusterIsHeld),
      ErrorCode::kHeld);
}

// An unfit actor can only be erased. But an erasure waits for the end of a savepoint, which such an
// actor cannot bring about.
inline CallRefusal ActorRefusals::CheckFitness(const InboundCall& call) const {
  if (!self_.unfit()) return std::nullopt;
  const SharedAgenda& agenda = actor_.kept.agenda;
  if (IsErase(call.header()) && (agenda == nullptr || !agenda->has_savepoint()))
    return std::nullopt;
  return Overloaded(absl::StrCat("actor ", self_.Name(), " cannot run: ", self_.parts->unfit()));
}

// Refuses a call for which a turn of this actor waits, because it would have to wait for the end of
// that turn. A read may run beside the read that waits for it.
inline CallRefusal ActorRefusals::CheckCycle(const InboundCall& call) const {
  const CallChain& chain = call.header().chain;
  const auto own = std::ranges::find(chain, self_.id, &ChainLink::actor);
  if (own == chain.end() || (own->turn == 0 && self_.IsRead(call))) return std::nullopt;
  std::string path;
  for (const auto& link : chain) absl::StrAppend(&path, self_.worker.NameOf(link.actor), " -> ");
  return CallCycle(path + self_.Name());
}

// Refuses code that has crashed or blocked a node, or sends it back until that is repaired (P8.4).
inline CallRefusal ActorRefusals::CheckQuarantine(const InboundCall& call) const {
  const Quarantine& quarantine = self_.worker.quarantine();
  if (!quarantine.Concerns(self_.id)) return std::nullopt;
  if (auto why = self_.WhyQuarantined(call)) return *std::move(why);
  if (quarantine.Holds(self_.Now(), self_.id, self_.InfoOf(call).name)) return ComeAgain();
  return std::nullopt;
}

// Refuses a client's call that would wait too long for the processor (docs/channels.md C20).
inline CallRefusal ActorRefusals::CheckOverload(const InboundCall& call) const {
  TurnSlice& slice = self_.worker.slice();
  const CallHeader& header = call.header();
  if (!slice.saturated() || IsFromActor(call) || header.claim != nullptr) return std::nullopt;
  // Estimate how many turns of other actors run before this call. The waiting actors take turns, so
  // each of them runs once for each entry in this mailbox. The actor's own turns do not count,
  // because one busy actor is no overload of the worker.
  const bool waits = actor_.pausing && slice.waiting() > 0;
  const size_t turns =
      waits ? (slice.waiting() - 1) * (actor_.mailbox.size() + 1) : slice.waiting();
  const absl::Time now = self_.Now();
  const absl::Duration left =
      header.patience == wire::Patience::FAIL_FAST ? absl::ZeroDuration() : call.deadline() - now;
  // The call needs a part of its remaining time to run.
  const auto patience = left - std::min(left / 2, absl::Milliseconds(500));
  const auto away = slice.overload().Judge(now, call, turns, patience);
  if (!away) return std::nullopt;
  const int64_t ms = absl::ToInt64Milliseconds(*away) + 1;
  std::string why = absl::StrCat(self_.Describe(call), " did not run: node ", self_.worker.node(),
                                 " has more work than it can do; call again in ", ms, " ms");
  // An error would tell the client that the call has had no effect. So a call of which an earlier
  // sending may have run is always sent back.
  if (*away < patience || header.patience == wire::Patience::MAY_HAVE_RUN)
    return Moved{0, std::move(why), absl::Milliseconds(ms)};
  return Overloaded(why, ErrorCode::kBusy);
}

// A call that comes from an earlier activation of the actor has passed its interceptors already.
inline CallRefusal ActorRefusals::RunInterceptors(InboundCall& call) const {
  if (self_.type.interceptors->empty() || call.hooked()) return std::nullopt;
  return Intercept(call, self_.type, self_.CodeFor(call), self_.worker.node());
}

inline CallRefusal ActorRefusals::CheckSuspension() const {
  if (!self_.suspended()) return std::nullopt;
  if (self_.supervisor->awaits_newer_program()) return actor_.failures.SentBack();
  return actor_.failures.SuspendedError();
}

// Refuses a call of which this program would ignore some parameters (P6.8). It is sent back if
// another member may know them, and otherwise treated like one of a method that this program lacks.
inline CallRefusal ActorRefusals::CheckNewerParams(const InboundCall& call) const {
  const std::string why = HoldNewerParams(self_, self_.InfoOf(call), call.params());
  if (why.empty()) return std::nullopt;
  const std::string text = absl::StrCat(self_.Describe(call), " did not run: ", why);
  if (IsOutdated(self_, self_.id.type)) return Moved{0, text};
  return RefusalOf(call.header().patience, Unimplemented(text));
}

CallRefusal ActorRefusals::CheckCallForPart(InboundCall& call) const {
  const CallHeader& header = call.header();
  const bool erasure = IsErase(header);
  if (erasure) {  // Interceptors see it as a method of the actor.
    call.method = &self_.type.erase;
    if (auto refusal = RunInterceptors(call)) return refusal;
  } else if (const auto right = self_.type.rights.find(header.method_id);
             right != self_.type.rights.end() && !self_.type.interceptors->empty() &&
             !call.hooked()) {
    const UserCode code = self_.CodeFor(right->second.c_str());
    if (auto refusal = Intercept(call, self_.type, code, self_.worker.node())) return refusal;
  }
  ActorParts& parts = self_.turns.Parts();
  const DeepPart* const part = parts.FindDeep(TableOf(header));
  const bool is_entered =
      self_.worker.registry().framework_methods().Find(header.method_id) != nullptr;
  if (erasure && !is_entered) return LacksModule(self_.worker.node(), "erasing actors");
  if (!erasure && part == nullptr) {
    return Failed(
        absl::StrCat("the program that hosts ", self_.Name(), " lacks the module with table ",
                     TableOf(header), ", which its caller uses"),
        ErrorCode::kNoSuchModule);
  }
  // The flags of a method are part of its number, which the caller has chosen. So they can be
  // trusted only after this check.
  if (!is_entered || HasFlag(header, kWraps))
    return Failed(absl::StrCat(self_.Describe(call), ": there is no method ", header.method_id));
  // The shard lists the rows before it delivers an erasure. One that came another way must not run.
  if (const auto* unloaded = self_.shard.cold.FindUnloaded(self_.id); unloaded && !unloaded->rows)
    return Overloaded(absl::StrCat(self_.Describe(call), ": ", parts.unfit()));
  return std::nullopt;
}

// ---- Whether there is room for the call

inline CallRefusal ActorRefusals::CheckStorage(const InboundCall& call) const {
  if (self_.IsRead(call)) return std::nullopt;
  if (const std::string full = WhyNoRoomForCall(self_, actor_.kept); !full.empty())
    return Overloaded(absl::StrCat(self_.Describe(call), ": ", full));
  if (IsFromActor(call) || call.header().metadata.empty()) return std::nullopt;
  return WhyFeedsOverdraft(self_, call.header());
}

inline CallRefusal ActorRefusals::CheckMailbox(const InboundCall& call) const {
  const Mailbox& mailbox = actor_.mailbox;
  const bool from_actor = IsFromActor(call);
  const size_t waiting = from_actor ? mailbox.size() : mailbox.calls_of_clients();
  if (!from_actor && waiting >= kMailboxOfOwnerMax && OwnerHasItsPart(mailbox, call)) {
    return Overloaded(absl::StrCat(kMailboxOfOwnerMax, " calls of this user or address wait for ",
                                   self_.Name(), "; call again later"));
  }
  if (waiting < kMailboxMax || waiting < MailboxLimitFor(call) || actor_.kept.IsOfSavepoint(call))
    return std::nullopt;
  return Overloaded(absl::StrCat("the mailbox of ", self_.Name(), " is full (", waiting,
                                 " calls wait; running: ", actor_.monitor.Running(),
                                 actor_.monitor.WhoHolds(), "); call again later"));
}

CallRefusal ActorRefusals::CheckRoomAtPart(const InboundCall& call) const {
  const CallHeader& header = call.header();
  if (const size_t waiting = self_.parts->WaitingBefore(call); waiting >= MailboxLimitFor(call)) {
    return Overloaded(absl::StrCat(self_.Describe(call), ": ", waiting,
                                   " such calls wait already; call again later"));
  }
  if (HasFlag(header, kUrgent) || IsErase(header)) return std::nullopt;  // These make room.
  const std::string full = WhyNoRoomForCall(self_, actor_.kept);
  if (full.empty()) return std::nullopt;
  return Overloaded(absl::StrCat(self_.Describe(call), ": ", full));
}

}  // namespace troupe
