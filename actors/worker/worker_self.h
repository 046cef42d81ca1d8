// WorkerSelf: data and references that all parts of a worker use.
//
// Used on one event loop only. Outlives these parts.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/quarantine.h"
#include "troupe/actors/activation/suspects.h"
#include "troupe/actors/calls/call_times.h"
#include "troupe/actors/channels/congestion.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/shard/call_rights.h"
#include "troupe/actors/worker/worker_control.h"
#include "troupe/actors/worker/worker_options.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/link.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/log_throttle.h"

namespace troupe {

inline constexpr size_t kWaitingCallBytes = 512;  // Memory of a call, without its parameters.

class WorkerExtension;

struct WorkerSelf {
  Host& host;
  const Registry& registry;
  WorkerControl& control;
  const WorkerOptions options;
  // This node's name, boot number and so on, which it sends on each new link.
  Introduction introduction;
  kj::TaskSet& tasks;  // Destroyed first, because its tasks use the other parts.
  const CallRights rights{registry};
  Quarantine quarantine{options.build};
  Suspects suspects{options.build, host.recent_runs()};
  SharedMap map = nullptr;  // Null before the first map.
  // Total time for which the event loop was blocked.
  absl::Duration stalled = absl::ZeroDuration();
  // The times from handing a write to the disk until the disk reports it as flushed.
  Latencies flushes = {};
  LogThrottle retry_warnings{10, absl::Seconds(10)};
  WorkerMemory memory{*options.memory};
  Congestion congestion = {};
  PeerBuffers buffers{host.timer(), options.memory->buffers()};  // Of the worker's clients.
  WorkerExtension* tracer = nullptr;  // Set by an extension while it traces the calls of actors.

  absl::Time Now() const { return host.clock().Now(); }
  absl::Time Recent() const { return host.clock().Recent(); }
  size_t WorkerOf(ShardId shard) const { return shard % static_cast<ShardId>(options.count); }
  uint64_t map_version() const { return map ? map->version : 0; }
  // Returns why a call of `call_bytes` is refused while unanswered calls take `held_bytes`.
  std::optional<std::string> WhyNoMemoryFor(size_t call_bytes, size_t held_bytes) const {
    const size_t fixed = options.limits.held_call_bytes;
    const size_t now = options.memory->HeldCallBytesMax(call_bytes);
    if (held_bytes + call_bytes <= fixed && held_bytes < now) return std::nullopt;
    return absl::StrCat("too many calls are unanswered: they take ", held_bytes,
                        " bytes of memory of node ", introduction.node,
                        "; a worker allows at most ", std::min(fixed, now),
                        now < fixed ? " while memory is low" : "", "; call again later");
  }
  std::string NameOf(const ActorId& actor) const { return troupe::NameOf(actor, map.get()); }
};

// Runs `ask` with the NodeSelf on the control loop, and resolves to its result. Must be called on
// the event loop of `worker`. The promise never settles if the node ends first.
template <typename T, typename Ask>
kj::Promise<T> AskNode(WorkerSelf& worker, Ask ask) {
  using Fulfiller = kj::Own<kj::PromiseFulfiller<T>>;
  auto pair = kj::newPromiseAndFulfiller<T>();
  auto fulfiller = std::make_shared<Fulfiller>(kj::mv(pair.fulfiller));
  auto answer = std::make_shared<T>();
  // Both functions may be destroyed on the control loop. So they must not own the fulfiller, which
  // belongs to this loop.
  worker.control.OnNode(
      worker.options.index,
      [answer, ask = std::move(ask)](NodeSelf& node) {
        return kj::Promise<T>(ask(node)).then([answer](T&& got) { *answer = std::move(got); });
      },
      [answer, weak = std::weak_ptr<Fulfiller>(fulfiller)] {
        if (const auto waiting = weak.lock()) (*waiting)->fulfill(std::move(*answer));
      });
  return pair.promise.attach(std::move(fulfiller));
}

}  // namespace troupe
