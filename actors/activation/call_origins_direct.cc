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
  if (kept_.open() ? kept_.turn->tentative : kept_.reads == 0) return false;
  if (!method->read_only && !records()) return false;
  const Journal* const journal = kept_.open() ? kept_.turn->journal.get() : nullptr;
  if ((journal != nullptr && !journal->MayCallDirectly(target)) || !self_.caller.IsIdle(target))
    return false;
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
  if (!method->read_only) {
    ChangeDirectly(call, out);
  } else {
    ReadDirectly(call, out);
    if (records()) RecordDirectRead(call, out);
  }
  return true;
}

void CallOrigins::ReadDirectly(const Nearby& call, StartedCall& out) {
  const auto make_ordinary = [&] {
    CallHeader header{call.callee.id(), call.interface_id, call.method_id};
    header.chain = kept_.open() ? kept_.Frame().chain : ChainOfRead(call.read);
    header.chain.back().has_effects |= kept_.has_effects();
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

void CallOrigins::RecordDirectRead(const Nearby& call, StartedCall& out) {
  constexpr size_t kEarlyReadsMax = 1024, kEarlyReadBytesMax = 4 << 10;
  const ActorId& target = call.callee.id();
  auto& early_reads = kept_.turn->frame.early_reads;
  if (out.later == nullptr && kept_.turn->journal == nullptr &&
      early_reads.size() < kEarlyReadsMax &&
      call.params.size_bytes() + out.results.size_bytes() <= kEarlyReadBytesMax)
    return early_reads.push_back(
        {target, call.interface_id, call.method_id, call.params, out.results});
  StepKey key = TakeStep(target, call.interface_id, call.method_id, call.params, call.options);
  if (out.later == nullptr) return JournalOfRun().NoteDirectRead(std::move(key), out.results);
  CallHeader header = HeaderOfTurn(target, call.interface_id, call.method_id, key.id, call.options);
  out.later =
      ReadInRun(std::move(key), std::move(header), call.params, call.options, kj::mv(out.later));
}

void CallOrigins::ChangeDirectly(const Nearby& call, StartedCall& out) {
  if (IsRefusedForLoad()) return (void)out.later.emplace(kj::NEVER_DONE);
  const ActorId& target = call.callee.id();
  Journal& journal = JournalOfRun();
  StepKey key = TakeStep(target, call.interface_id, call.method_id, call.params, call.options);
  self_.worker.memory().OnTaken(sizeof(Ask));
  const auto make_ordinary = [&] {
    out.later = journal.Call(
        {.key = key,
         .header = HeaderOfTurn(target, call.interface_id, call.method_id, key.id, call.options),
         .params = call.params,
         .deadline = call.deadline,
         .has_own_deadline = call.options.deadline.has_value(),
         .has_begun = true});
    return self_.shard.OpenNewestAsk();
  };
  DirectCall direct = call.As(Caller::kKnown, HashOfCall(key.id), make_ordinary);
  if (journal.has_effects() && !call.options.deadline) direct.deadline = absl::InfiniteFuture();
  direct.unattended = kept_.turn->unattended;
  call.callee.RunDirectly(direct);
  if (direct.ended()) out.later = journal.NoteDirectChange(std::move(key), direct.results);
}

}  // namespace troupe
