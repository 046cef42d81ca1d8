// CallOrigins: runs a call to a free actor of the same shard as a C++ call (docs/channels.md C12).
#include "troupe/actors/activation/activation.h"
#include "troupe/actors/activation/call_origins.h"
#include "troupe/actors/calls/call_routes.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

// Returns false if the call would fail, or could overtake an earlier one to the same actor.
bool CallOrigins::CallDirectly(Nearby call, StartedCall& out) {
  const ActorId& target = call.callee.id();
  const MethodInfo* const method = call.method =
      call.callee.type().FindMethod(call.interface_id, call.method_id);
  if (method == nullptr || call.params.size_bytes() > kCallBytesMax ||
      !call.options.metadata.empty())
    return false;
  if (kept_.open() ? kept_.turn->tentative : kept_.reads == 0 || !method->read_only) return false;
  if (Awaits(target) || !self_.caller.IsIdle(target)) return false;
  if (!method->read_only) {
    const auto& chain = kept_.Frame().chain;
    if (call.options.id || call.options.checksum || chain.size() > kChainMax ||
        std::ranges::count(chain, target, &ChainLink::actor) > 0)
      return false;
  }
  if (!kept_.open()) call.read = self_.turns.CallOfRead();
  const absl::Time now = call.now = self_.Now();
  call.deadline = DeadlineOf(call.options, now, call.read);
  call.metadata = kept_.open() ? &kept_.turn->frame.metadata
                  : call.read  ? &call.read->header().metadata
                               : &call.options.metadata;
  if (call.deadline <= now || !self_.shard.AdmitsDirectCall(now, *method) ||
      !call.callee.MayRunDirectly(now, *method, *call.metadata))
    return false;
  kept_.has_local_calls = true;
  method->read_only ? QueryDirectly(call, out) : ChangeDirectly(call, out);
  return true;
}

void CallOrigins::ReadDirectly(const Nearby& call, StartedCall& out) {
  const auto make_ordinary = [&] {
    CallHeader header{call.callee.id(), call.interface_id, call.method_id};
    if (kept_.open()) header.chain = kept_.Frame().chain;
    if (call.read != nullptr) header.chain = call.read->header().chain;
    header.metadata = *call.metadata;
    header.by_actor = true;
    const absl::Duration time = call.deadline - call.now;
    auto late =
        self_.host.timer().afterDelay(ToKj(time)).then([&worker = self_.worker, header, time] {
          return kj::Promise<Payload>(
              NoAnswer(header, &worker.map(), time, "running at this node"));
        });
    Fulfiller<Payload> answer;
    out.later = answer.MakePromise().exclusiveJoin(kj::mv(late));
    return kj::heap<InboundCall>(std::move(header), call.params, call.deadline,
                                 [caller = kj::mv(answer)](CallOutcome&& outcome) mutable {
                                   Settle(caller, std::move(outcome));
                                 });
  };
  DirectCall direct = call.As(Caller::kAnonymous, 0, make_ordinary);
  call.callee.RunDirectly(direct);
  out.results = std::move(direct.results);
}

void CallOrigins::QueryDirectly(const Nearby& call, StartedCall& out) {
  constexpr size_t kEarlyReadBytesMax = 4 << 10;
  if (!KeepsQueries() || call.options.id) return ReadDirectly(call, out);
  const ActorId& target = call.callee.id();
  auto& early_reads = kept_.turn->frame.early_reads;
  Journals& journals = self_.shard.journals();
  const bool replays = journals.MayReplay(self_.id);
  const bool early = kept_.begun == nullptr && !kept_.turn->noted && !replays;
  if (early) {
    ReadDirectly(call, out);
    if (out.later == nullptr && early_reads.size() < kQueriesMax &&
        call.params.size_bytes() + out.results.size_bytes() <= kEarlyReadBytesMax)
      return early_reads.push_back(
          {target, call.interface_id, call.method_id, call.params, out.results});
  }
  const Id128 step = TakeStep(target, call.interface_id, call.method_id, call.options);
  StepKey key{kept_.Frame().inbound, step, target, call.checksum()};
  const bool renews = replays && journals.MayRenewAtOnce(self_.id, key);
  if (renews) {
    ReadDirectly(call, out);
    if (out.later == nullptr)
      return journals.NoteQuery(self_.id, key, out.results, {}, Journals::kAtOnce);
  }
  out.later = Query(std::move(key), [&] {
    if (!early && !renews) ReadDirectly(call, out);
    return std::move(out).AsPromise();
  });
}

void CallOrigins::ChangeDirectly(const Nearby& call, StartedCall& out) {
  const ActorId& target = call.callee.id();
  const Id128 step = TakeStep(target, call.interface_id, call.method_id, call.options);
  const std::optional<Id128> run = RunOfTurn();
  Journals& journals = self_.shard.journals();
  self_.worker.memory().OnTaken(sizeof(Ask));
  const bool is_new = journals.WouldSend(self_.id, run, step, target);
  const auto post = [&] {
    Ask ask = AskOf({target, call.interface_id, call.method_id, {}, kept_.Frame().chain},
                    call.params, call.deadline, step, call.options);
    ask.checksum = call.checksum().value();
    ask.has_begun = is_new;
    out.later = journals.Call(call.now, self_.shard.shard_id(), std::move(ask));
  };
  if (!is_new) return post();

  const auto make_ordinary = [&] {
    post();
    return self_.shard.OpenNewestAsk();
  };
  DirectCall direct = call.As(Caller::kKnown, HashOfCall(step), make_ordinary);
  direct.insists = kept_.turn->insists;
  call.callee.RunDirectly(direct);
  if (!direct.ended()) return;
  if (run) journals.NoteDirect(self_.id, {*run, step, target, call.checksum()}, direct.results);
  out.later = journals.InOrder(run.value_or(Id128()), std::move(direct.results));
}

}  // namespace troupe
