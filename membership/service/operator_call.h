// Operator calls: requests of an operator, a person who runs the cluster. The command-line program
// `troupe` sends these requests to a node.
//
// This file has the request, the reply, and both ends of the call. Threads: any event loop. Message
// formats: control.capnp.
#pragma once

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/route.h"
#include "troupe/runtime/host.h"

namespace troupe {

struct OperatorRequest {
  enum class Kind : uint8_t {
    kRecoverShards,  // Starts LOST shards again, without state. If `shards` is empty: all.
    kDeclareLost,    // Gives up all replicas of shards without a primary. The shards become LOST.
    kNewGeneration,  // Recovers the register on the asked node, after most voters were lost.
    kEnd,            // Ends the asked node, as SIGTERM does.
    kRemoveNode,     // Removes `node`. The reply is Aborted while it hands over: ask again.
    kConfirmClock,   // Lets actors expire again after a jump of the clock.
    kRaiseLevel,     // Raises the format level to `level`.
    kSetMemo,        // Carries out `memo`.
    kResolveFork,    // Keeps the history of the nodes in `node` (a,b), or if empty the present one.
  } kind = Kind::kRecoverShards;
  std::vector<ShardId> shards;
  std::string node = {};
  bool confirmed = false;  // The operator has said yes to what the request gives up.
  uint32_t level = 0;      // 0 means the highest level that any member knows.
  SetMemo memo = {};
};

struct OperatorReply {
  absl::Status status;  // OK, or why the request was refused.
  std::vector<ShardId> shards;
  uint64_t version = 0;
  uint64_t generation = 0;
  uint32_t format_level = 0;
};

OperatorReply Refusal(absl::Status why);

// Returns an Operator (control.capnp) that passes each call to `perform`.
using PerformRequest = kj::Function<kj::Promise<OperatorReply>(OperatorRequest)>;
kj::Own<capnp::Capability::Server> ServeOperator(PerformRequest perform);

// Sends a request to a node. Never rejects. Errors in the reply: Unavailable if no node answers,
// DeadlineExceeded after `limit`.
kj::Promise<OperatorReply> AskNode(Host& host, const Route& route, std::string cluster_name,
                                   OperatorRequest request, absl::Duration limit);

}  // namespace troupe
