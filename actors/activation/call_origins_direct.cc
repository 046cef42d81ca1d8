// CallOrigins: runs a call to a free actor of the same shard as a C++ call (docs/channels.md C12).
#include "troupe/actors/activation/activation.h"
#include "troupe/actors/activation/call_origins.h"
#include "troupe/actors/calls/argument_hash.h"
#include "troupe/actors/calls/call_routes.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

// Returns false if the call would fail, or could overtake an earlier one to the same actor.
bool CallOrigins::CallDirectly(const Nearby& call, StartedCall& out) {
  const ActorId& target = call.callee.id();
  const MethodInfo* const method = call.callee.type().FindMethod(call.interface_id, call.method_id);
  if (method == nullptr || call.params.size_bytes() > kCallBytesMax ||
      !call.options.metadata.empty())
    return false;
  if (kept_.open() ? kept_.turn->tentative : kept_.reads == 0 || !method->read_only) return false;
  if (self_.shard.journals().Waits(self_.id, target) || reads_.contains(target) ||
      !self_.caller.IsIdle(target))
    return false;
  if (!method->read_only) {
    const auto& chain = kept_.Frame().chain;
    if (call.options.id || call.options.checksum || chain.size() > kChainMax ||
        std::ranges::count(chain, target, &ChainLink::actor) > 0)
      return false;
  }
  const absl::Time now = self_.Now();
  const CallMetadata& metadata =
      kept_.open() ? kept_.turn->running().metadata : call.options.metadata;
  if (DeadlineOf(call, now) <= now || !self_.shard.AdmitsDirectCall(now, *method) ||
      !call.callee.MayRunDirectly(now, *method, metadata))
    return false;
  kept_.has_local_calls = true;
  method->read_only ? QueryDirectly(call, *method, now, out)
                    : ChangeDirectly(call, *method, now, out);
  return true;
}

absl::Time CallOrigins::DeadlineOf(const Nearby& call, absl::Time now) const {
  const absl::Time own = now + std::min(call.options.TimeLimit(), kDeadlineMax);
  return kept_.open() ? std::min(own, kept_.turn->running().deadline) : own;
}

void CallOrigins::ReadDirectly(const Nearby& call, const MethodInfo& method, absl::Time now,
                               StartedCall& out) {
  const auto make_ordinary = [&] {
    const absl::Duration time = DeadlineOf(call, now) - now;
    auto late = self_.host.timer()
                    .afterDelay(ToKj(time))
                    .then([what = method.name + " on " + self_.worker.NameOf(call.callee.id()),
                           time]() -> kj::Promise<Payload> {
                      return Overloaded(absl::StrCat(
                          "no answer from actor method ", what, " within ",
                          absl::FormatDuration(absl::Floor(time, absl::Milliseconds(1))),
                          " (running at this node)"));
                    });
    auto answer = kj::newPromiseAndFulfiller<Payload>();
    out.later = answer.promise.exclusiveJoin(kj::mv(late));
    return kj::heap<InboundCall>(
        CallHeader{call.callee.id(), call.interface_id, call.method_id}, call.params, now + time,
        [caller = kj::mv(answer.fulfiller)](CallOutcome&& outcome) mutable {
          Settle(*caller, std::move(outcome));
        });
  };
  DirectCall direct{now,          call.interface_id, call.method_id,
                    method,       call.params,       {method.name.c_str(), 0, Caller::kAnonymous},
                    make_ordinary};
  call.callee.RunDirectly(direct);
  out.results = std::move(direct.results);
}

void CallOrigins::QueryDirectly(const Nearby& call, const MethodInfo& method, absl::Time now,
                                StartedCall& out) {
  constexpr size_t kEarlyResultBytesMax = 4 << 10;
  if (!KeepsQueries() || call.options.id) return ReadDirectly(call, method, now, out);
  const ActorId& target = call.callee.id();
  const uint64_t checksum = ArgumentHash(call.interface_id, call.method_id, call.params);
  auto& early_reads = kept_.turn->running().early_reads;
  const bool early = kept_.begun == nullptr && !kept_.turn->noted && kept_.turn->nested.empty() &&
                     !self_.shard.journals().MayHaveCutRun(self_.id);
  if (early) {
    ReadDirectly(call, method, now, out);
    if (out.later == nullptr && early_reads.size() < kQueriesMax &&
        out.results.size_bytes() <= kEarlyResultBytesMax)
      return early_reads.push_back(
          {target, call.interface_id, call.method_id, checksum, out.results});
  }
  const Id128 step = TakeStep(target, call.interface_id, call.method_id, call.options);
  out.later = Query({kept_.Frame().inbound, step, target, checksum}, [&] {
    if (!early) ReadDirectly(call, method, now, out);
    return std::move(out).AsPromise();
  });
}

void CallOrigins::ChangeDirectly(const Nearby& call, const MethodInfo& method, absl::Time now,
                                 StartedCall& out) {
  const ActorId& target = call.callee.id();
  const Id128 step = TakeStep(target, call.interface_id, call.method_id, call.options);
  const std::optional<Id128> run = RunOfTurn();
  const uint64_t checksum = ArgumentHash(call.interface_id, call.method_id, call.params);
  const absl::Time deadline = DeadlineOf(call, now);
  Journals& journals = self_.shard.journals();
  self_.worker.memory().OnTaken(sizeof(Ask));
  const bool is_new = journals.WouldSend(self_.id, run, step, target);
  const auto post = [&] {
    Ask ask = AskOf({target, call.interface_id, call.method_id, {}, kept_.Frame().chain},
                    call.params, deadline, step, call.options);
    ask.checksum = checksum;
    ask.has_begun = is_new;
    out.later = journals.Call(now, self_.shard.shard_id(), std::move(ask));
  };
  if (!is_new) return post();

  const auto make_ordinary = [&] {
    post();
    return self_.shard.OpenNewestAsk();
  };
  DirectCall direct{now,
                    call.interface_id,
                    call.method_id,
                    method,
                    call.params,
                    {method.name.c_str(), HashOfCall(step), Caller::kKnown},
                    make_ordinary,
                    deadline,
                    kept_.turn->running().metadata,
                    kept_.turn->insists};
  call.callee.RunDirectly(direct);
  if (!direct.ended()) return;
  if (run) journals.NoteDirect(self_.id, {*run, step, target, checksum}, direct.results);
  out.later = journals.InOrder(std::move(direct.results));
}

}  // namespace troupe
