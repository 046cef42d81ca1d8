// WorkerOptions: the settings and limits of one worker of a node.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "troupe/actors/node.h"
#include "troupe/actors/replica_options.h"
#include "troupe/actors/state/memory_budget.h"
#include "troupe/actors/stateless/observer_links.h"
#include "troupe/actors/worker/file_budget.h"
#include "troupe/runtime/record_store.h"

namespace troupe {

class StoredShards;
class WriteAheadLog;

// Limits of one worker. If a client exceeds a limit, its error says which one. Links from other
// nodes are always accepted. On a node with little memory, the MemoryBudget lowers these limits.
struct WorkerLimits {
  size_t client_sessions = 16384;  // Links of clients.
  // Connections that use HTTP or standard Cap'n Proto RPC.
  size_t gateway_connections = 16384;
  // Connections whose peers have not introduced themselves yet. If there are more, old ones are
  // closed (new_connections.h).
  size_t hellos = 1024;
  // Unanswered calls on one link. troupe's own client never sends more at once.
  size_t session_calls = 1 << 16;
  size_t held_call_bytes = 256 << 20;  // Size of all unanswered calls, with their parameters.
  // How many requests for the status may be unanswered on one link. Further requests end the link.
  size_t status_pulls = 16;
  ObserverLimits observers = {};
  FileBudget files = {};  // Of the whole node.
};

struct WorkerOptions {
  // These two store durable shards, and outlive the worker. Null if this node stores no actors.
  RecordStore* records = nullptr;
  WriteAheadLog* log = nullptr;
  // The shards that these two had at the start. Valid only while the worker is being constructed.
  StoredShards* stored = nullptr;
  size_t index = 0;
  size_t count = 1;
  uint64_t build = 0;  // See MembershipOptions.
  ReplicaOptions replica;
  WorkerLimits limits = {};
  std::shared_ptr<MemoryBudget> memory = std::make_shared<MemoryBudget>();  // Of the whole node.
};

}  // namespace troupe
