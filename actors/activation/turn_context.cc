#include "troupe/actors/activation/turn_context.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/fetch_key.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/names/facet_key.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/web_client.h"

namespace troupe {
// Returns the log for the actor's own code. Each line of this log names the actor, the call that
// the actor runs, and the trace id of this call.
const Log& TurnContext::log() const {
  const uint64_t turn = kept_.open() ? kept_.turn->number : 0;
  if (log_ != nullptr && log_turn_ == turn) return *log_;
  std::vector<LogField> fields = {{"actor", self_.Name()}};
  if (kept_.open()) {
    const TurnFrame& frame = kept_.Frame();
    fields.emplace_back("call", frame.inbound.ToString());
    constexpr size_t kTraceAt = 3, kTraceSize = 32;  // In a W3C traceparent.
    const std::string_view trace = frame.metadata.Find("traceparent");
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
  return ::troupe::KeyBeside(self_.id, *self_.worker.router().map(), name);
}

Task<void> TurnContext::Sleep(absl::Duration duration) {
  return self_.host.timer().afterDelay(ToKj(duration));
}

ActorContext::NodeParts TurnContext::node() { return {self_.host, self_.type.extension}; }

kj::Promise<void> TurnContext::RunElsewhere(kj::Function<void()> work) {
  return self_.host.Offload(UserCode::Current().Carry(kj::mv(work)));
}

Task<WebAnswer> TurnContext::Fetch(WebRequest request) {
  Host& host = self_.host;
  AddFetchKey(request, [&]() -> std::optional<Id128> {
    const ActorId service{0, request.url};
    if (!kept_.HasRepeatableIds() || kept_.Frame().IsSpent(service, kActivationInterface, 0)) {
      return std::nullopt;
    }
    return kept_.Frame().TakeId(service, kActivationInterface, 0);
  });
  kj::Promise<void> safe = kj::READY_NOW;
  if (kept_.open()) {
    kept_.RequireNoTransaction("Fetch()");
    request.timeout = std::min(request.timeout, kept_.Frame().deadline - self_.Now());
    safe = origins_.SafeToCall();
  } else if (kept_.resuming || kept_.has_local_calls) {
    // The request may depend on changes of InTurn(), or of other actors (P6.24).
    safe = kept_.EarlierSafe();
  }
  return safe.then([&host, request = std::move(request)]() mutable {
    return host.web().Send(std::move(request));
  });
}

// ---- Persisted() and Resume() (P6.8)

Task<void> TurnContext::Persisted() {
  kept_.RequireTurnThatGoesOn("Persisted()");
  kept_.RequireNoTransaction("Persisted()");
  if (kept_.turn->erases) {
    return kj::Promise<void>(
        Failed(absl::StrCat("actor ", self_.Name(),
                            " called Persisted() after Erase(): there is no state left to save")));
  }
  KJ_IF_MAYBE (e, self_.turns.Persist()) return kj::Promise<void>(kj::mv(*e));
  if (kept_.turn->frame.resumable) kept_.turn->frame.SpendIds();
  self_.turns.StageOpenTurn();
  return kept_.EarlierSafe();
}

bool TurnContext::Interrupted() const { return kept_.open() && kept_.turn->frame.interrupted; }

void TurnContext::RequestResume() {
  kept_.RequireTurnThatGoesOn("RequestResume()");
  if (!kept_.resume && !kept_.turn->before.resume) kept_.resume_since = kept_.turn->number;
  kept_.resume = true;
}

void TurnContext::CancelResume() {
  kept_.RequireTurn("CancelResume()");
  kept_.resume = false;
}

// ---- StateMaps (P6.26)

ActorPages& TurnContext::Pages(PageUse use) {
  // A stopped activation must not read its StateMaps. Another node may have become the primary, and
  // the store may then mix that node's newer map data with the data that this activation has
  // cached.
  if (self_.stopped) kj::throwFatalException(Disconnected("the actor has been deactivated"));
  if (use == PageUse::kRead) return self_.Pages();
  if (!kept_.open() || kept_.turn->starts_read) {
    const bool reads = kept_.open() || kept_.reads > 0;
    kj::throwFatalException(Failed(
        absl::StrCat("actor ", self_.Name(), " cannot change a StateMap",
                     reads ? " in a $Troupe.readOnly method" : " outside of its turns",
                     ": change it in a turn that may change the actor, such as a method without "
                     "$Troupe.readOnly")));
  }
  if (kept_.lock != nullptr) {
    kj::throwFatalException(Failed(absl::StrCat(
        "actor ", self_.Name(),
        " cannot change a StateMap while it takes part in a transaction, which may still be "
        "undone: change it in a method that is called outside of transactions")));
  }
  return self_.Pages();
}

// ---- Refs for some methods only

std::string TurnContext::OpenFacet(const std::vector<std::string>& methods) {
  kept_.RequireTurnThatGoesOn("Narrow()");
  kept_.RequireNoTransaction("Narrow()");
  const Id128 secret = self_.host.RandomId();
  Facet facet{absl::StrFormat("%016x%016x", secret.hi, secret.lo), {}};
  for (const std::string& name : methods) {
    const auto found = std::ranges::find_if(self_.type.methods, [&name](const auto& method) {
      return absl::EndsWith(method.second.name, "." + name);
    });
    if (found == self_.type.methods.end()) {
      kj::throwFatalException(
          Failed(absl::StrCat("Narrow(): actor ", self_.Name(), " has no method \"", name, "\"")));
    }
    facet.methods.push_back(found->first);
  }
  FacetList list = kept_.facets == nullptr ? FacetList() : *kept_.facets;
  list.push_back(facet);
  if (list.size() > kFacetsMax || BytesOf(list) > kFacetsBytesMax) {
    kj::throwFatalException(Overloaded(
        absl::StrCat("Narrow(): actor ", self_.Name(), " has handed out ", list.size() - 1,
                     " refs for some of its methods already: revoke those that nobody needs")));
  }
  kept_.facets = std::make_shared<const FacetList>(std::move(list));
  return FacetKey{facet.secret, self_.id.key}.Encode();
}

bool TurnContext::Revoke(const AnyRef& ref) {
  kept_.RequireTurnThatGoesOn("Revoke()");
  kept_.RequireNoTransaction("Revoke()");
  const auto key = FacetKey::Decode(ref.key());
  if (!key || key->key != self_.id.key || FindFacet(kept_.facets, key->secret) == nullptr) {
    return false;
  }
  FacetList list = *kept_.facets;
  std::erase_if(list, [&key](const Facet& facet) { return facet.secret == key->secret; });
  kept_.facets = list.empty() ? nullptr : std::make_shared<const FacetList>(std::move(list));
  return true;
}

// ---- Time

ActorTimer TurnContext::AddTimer(TimerOptions options, ActorTimer::Entry::Work work) {
  return timers_.Start(options, kj::mv(work));
}

void TurnContext::SetReminder(std::string_view name, const ReminderOptions& options) {
  kept_.RequireTurn("SetReminder()");
  if (options.at && options.after) {
    kj::throwFatalException(
        Failed(absl::StrCat("reminder ", std::string(name), " of actor ", self_.Name(),
                            " has both `at` and `after`: give one")));
  }
  const auto* present = kept_.reminders.Find(name);
  const auto& served = kept_.turn->reminder;
  if (present != nullptr && present->every == options.every &&
      present->catch_up == options.catch_up) {
    // Setting the same reminder again, for example in OnActivate(), must change nothing. Otherwise,
    // if the reminder's turn ran again after a failover, the turn would get another id, and its
    // calls would not be recognized as repeats.
    if (!options.at && !options.after) return;
    if (options.at == present->due && !(served && served->told.name == name)) return;
  }
  const auto now = WallNow();
  const auto due = options.at ? *options.at : now + options.after.value_or(options.every);
  auto set = kept_.reminders.Set({std::string(name), due, options.every, options.catch_up, 0,
                                  kept_.turn->number, options.at ? absl::UnixEpoch() : now});
  if (!set.ok()) {
    kj::throwFatalException(Failed(absl::StrCat("actor ", self_.Name(), ": ", set.message())));
  }
}

bool TurnContext::CancelReminder(std::string_view name) {
  kept_.RequireTurn("CancelReminder()");
  return kept_.reminders.Cancel(name);
}

// ---- The end of the object or the actor

void TurnContext::Deactivate() {
  kept_.RequireTurn("Deactivate()");
  kept_.RequireNoTransaction("Deactivate()");
  kept_.turn->deactivates = true;
}

void TurnContext::Erase() {
  kept_.RequireTurn("Erase()");
  kept_.RequireNoTransaction("Erase()");
  // A $reentrant call that runs within another turn must not erase the actor, because a failover
  // could undo this. The outer turn would then run again, but the $reentrant call would not come
  // again, because its caller already has the answer.
  if (kept_.turn->nested > 0) {
    kj::throwFatalException(
        Failed(absl::StrCat("actor ", self_.Name(),
                            " called Erase() in a method that runs within another turn: call "
                            "Erase() in the method of that turn instead")));
  }
  kept_.turn->erases = true;
}

// ---- ParentSide: what children need

ParentSide::Within TurnContext::CallsWithin() const {
  if (!kept_.open()) return {};
  const TurnFrame& frame = kept_.Frame();
  return {frame.chain, frame.deadline, frame.metadata};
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
