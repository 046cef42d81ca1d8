#include "troupe/ops/trace/call_tracer.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "troupe/ops/trace.capnp.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr absl::Duration kTraced = absl::Seconds(10);
constexpr size_t kCallsKept = 1000;
constexpr size_t kBytesKept = 16 << 20;
constexpr size_t kPayloadShownMax = 64 << 10;
constexpr size_t kAnswerMax = 4 << 20;

// Copies the payload, because it may keep a much larger buffer in memory. Returns an empty payload
// if it is too large to be shown.
Payload Kept(const Payload& payload) {
  return payload.size_bytes() > kPayloadShownMax ? Payload() : Payload::Copy(payload.words());
}

kj::ArrayPtr<const kj::byte> Shown(const Payload& payload) { return payload.words().asBytes(); }

}  // namespace

kj::Own<InboundCall> CallTracer::Trace(kj::Own<InboundCall> call, std::string caller) {
  const auto at = seen_.find(call->header().actor);
  const absl::Time begun = clock_.Now();
  if (begun - at->second->asked > kTraced) {
    seen_.erase(at);
    return call;
  }
  Call noted{clock_.WallNow(),
             {},
             std::move(caller),
             call->header().interface_id,
             call->header().method_id,
             Kept(call->params()),
             {},
             ""};
  CallHeader header = call->header();
  Payload params = call->params();
  const absl::Time deadline = call->deadline();
  return kj::heap<InboundCall>(
      std::move(header), std::move(params), deadline,
      [this, begun, seen = at->second, noted = std::move(noted),
       call = kj::mv(call)](CallOutcome&& outcome) mutable {
        if (outcome.moved() == nullptr) {
          noted.took = clock_.Now() - begun;
          if (const auto* results = outcome.results()) noted.results = Kept(*results);
          if (const auto* error = outcome.error()) noted.error = Words(*error);
          seen->bytes += noted.bytes();
          seen->calls.push_back(std::move(noted));
          ++seen->answered;
          while (seen->calls.size() > kCallsKept || seen->bytes > kBytesKept) {
            seen->bytes -= seen->calls.front().bytes();
            seen->calls.pop_front();
          }
        }
        call->Finish(std::move(outcome));
      });
}

void CallTracer::ForgetUnasked() {
  const absl::Time now = clock_.Now();
  std::erase_if(seen_, [&](const auto& one) { return now - one.second->asked > kTraced; });
}

Payload CallTracer::Answer(const ActorId& actor, const Payload& request) {
  capnp::FlatArrayMessageReader reader(request.words());
  const uint64_t after = reader.getRoot<wire::TraceRequest>().getAfter();
  ForgetUnasked();
  auto& seen = seen_[actor];
  if (seen == nullptr) seen = std::make_shared<Seen>();
  seen->asked = clock_.Now();
  // Each node numbers the calls to an actor from 1. If the actor was on another node before,
  // `after` may be a number from that node, and higher than all numbers here. Then return all
  // recorded calls.
  const uint64_t known = after > seen->answered ? 0 : after;
  // The number of the call before the oldest recorded call, or 0.
  const uint64_t first = seen->answered - seen->calls.size();
  std::vector<const Call*> calls;
  size_t bytes = 0;
  uint64_t number = std::max(first, known);
  const uint64_t begin = number;
  for (; number < seen->answered && bytes < kAnswerMax; ++number) {
    const Call& call = seen->calls[number - first];
    calls.push_back(&call);
    bytes += Shown(call.params).size() + Shown(call.results).size();
  }
  capnp::MallocMessageBuilder message;
  auto out = message.initRoot<wire::TraceAnswer>().initCalls(static_cast<unsigned>(calls.size()));
  for (unsigned i = 0; i < out.size(); ++i) {
    const Call& call = *calls[i];
    out[i].setNumber(begin + i + 1);
    out[i].setArrived(absl::ToUnixMillis(call.arrived));
    out[i].setMicroseconds(static_cast<uint64_t>(absl::ToInt64Microseconds(call.took)));
    out[i].setCaller(call.caller.c_str());
    out[i].setInterface(call.interface_id);
    out[i].setMethod(call.method_id);
    out[i].setParams(Shown(call.params));
    if (call.error.empty()) {
      out[i].setResults(Shown(call.results));
    } else {
      out[i].setError(call.error.c_str());
    }
  }
  return Payload::Of(message);
}

}  // namespace troupe
