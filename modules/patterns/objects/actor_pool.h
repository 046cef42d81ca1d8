// ActorPool: runs the calls to pools of actors on one worker (docs/protocol.md P6.18).
//
// A pool consists of interchangeable objects of one actor type. Any idle object takes the next
// call. If all objects are busy, a new one is created, up to ActorTypeOptions::pool_size. After
// that, calls wait. The objects keep no state and no answers, and do not belong to a shard. A
// call may run more than once, also on another node, and its answer may come from any of these
// runs.
//
// Used on one event loop only. Owned by the worker.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/quarantine.h"
#include "troupe/actors/activation/suspects.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/long_turn.h"
#include "troupe/actors/calls/router.h"
#include "troupe/actors/calls/turn_slice.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/worker/worker_extension.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

// How many calls may wait for the pool of one type. Further calls fail with OVERLOADED.
inline constexpr size_t kPoolWaitingMax = 1024;

class ActorPool final : public WorkerExtension {
 public:
  explicit ActorPool(const WorkerParts& worker);
  // Unanswered calls go back to their callers, which send them to another node.
  ~ActorPool() noexcept(false);
  KJ_DISALLOW_COPY(ActorPool);

  void OnPoolCall(kj::Own<InboundCall>& call) override { Deliver(kj::mv(call)); }
  // Answers calls whose deadline has passed. Destroys objects that have been idle for long, or
  // whose call has run for longer than the turn_limit of the type.
  void Tick(absl::Time now) override;
  bool has_deadlines() const override { return objects() > 0; }
  void AddStatus(WorkerStatus& status) const override;

 private:
  class Object;
  struct OfType {
    UserCode code;
    std::vector<kj::Own<Object>> objects;
    std::deque<kj::Own<InboundCall>> waiting;
  };

  size_t objects() const;
  void Deliver(kj::Own<InboundCall> call);
  UserCode CodeFor(const ActorType& type, const InboundCall& call);
  void Run(OfType& of_type);
  void OnDone(const ActorType& type);

  Host& host_;
  const Registry& registry_;
  TurnSlice& slice_;
  const Quarantine& quarantine_;
  Suspects& suspects_;
  const std::string node_;
  Router::Caller caller_;
  std::map<uint64_t, OfType> types_;
  Tasks tasks_;
};

}  // namespace troupe
