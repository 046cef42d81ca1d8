// Helpers for tests of durable shards: nodes with storage, and a check of what happens to durable
// replicas.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "hosting_fixture.h"
#include "troupe/membership/map/placement.h"

namespace troupe {

inline const HostedType kThing{77, "Thing"}, kLedger{90, "Ledger", kDefaultRole, true};

// The durable shard of a cluster that DurableCluster() creates with `shards` = 1.
inline constexpr ShardId kOnDisk = 1;

inline Id128 StorageOf(const std::string& node) { return {5, static_cast<uint64_t>(node[0])}; }

// Creates a cluster of nodes "a", "b", ... with the boot numbers 1, 2, ... and with storage. The
// nodes host one in-memory type and one durable type. The second half of the shards is durable.
inline ClusterState DurableCluster(size_t nodes, uint32_t shards = 1, uint32_t replicas = 3,
                                   Types types = {kThing, kLedger}) {
  std::vector<Founder> founders;
  for (size_t i = 0; i < nodes; ++i) {
    founders.push_back(MakeFounder(std::string(1, static_cast<char>('a' + i)), i + 1));
    founders.back().storage = StorageOf(founders.back().name);
    founders.back().types = types;
  }
  ClusterConfig config;
  config.shards = shards;
  config.replicas = replicas;
  return Found(Id128{7, 7}, config, founders);
}

// Returns the command by which a node joins after a restart with the same storage.
inline Join Restart(const ClusterState& state, const std::string& node, uint64_t nonce,
                    Types types = {kThing, kLedger}) {
  const NodeEntry* entry = state.FindNode(node);
  Join c = Hosting(Rejoin(node, nonce, entry == nullptr ? 0 : entry->boot), std::move(types));
  c.storage = entry == nullptr ? StorageOf(node) : entry->storage;
  return c;
}
inline ReplicaId BootOf(const ClusterState& state, const std::string& node) {
  return state.FindNode(node)->boot;
}

// Checks that a change of the map follows rule P3.18 for durable replicas. Returns a description of
// the problem, or "".
inline std::string DurableProblem(const ClusterState& before, const ClusterState& after,
                                  const Command& command) {
  const auto* join = std::get_if<Join>(&command);
  const NodeEntry* old = join == nullptr ? nullptr : before.FindNode(join->node);
  const ReplicaId next = old == nullptr ? 0 : BootOf(after, join->node);
  const bool kept = old != nullptr && old->state != NodeState::kLeft && join->holds_data_lock &&
                    !join->storage.IsZero() && join->storage == old->storage;
  for (ShardId id = 0; id < before.shards.size(); ++id) {
    if (!before.IsDurable(id)) continue;
    const ShardEntry &was = before.shards[id], &now = after.shards[id];
    const auto problem = [&](const char* what) { return absl::StrCat("shard ", id, ": ", what); };
    const bool in_sync = old != nullptr && Contains(was.isr, old->boot);
    const bool held = in_sync || (old != nullptr && Contains(was.elr, old->boot));
    const bool has = Contains(now.isr, next) || Contains(now.elr, next);
    if (now.state == ShardState::kLost && was.state != ShardState::kLost &&
        !std::holds_alternative<DeclareLost>(command) && (kept || !held)) {
      return problem("is lost, although a storage still has a replica");
    }
    if (old == nullptr) continue;
    if (!kept && has)
      return problem("a replica still counts, although its storage is gone or in use");
    if (kept && in_sync && !Contains(now.isr, next)) return problem("a replica in sync is dropped");
    if (kept && held && !has && now.isr.size() < after.min_isr(id)) {
      return problem("an electable replica is dropped");
    }
    if (!kept || !in_sync) continue;
    if (now.epoch != was.epoch + 1) return problem("a replica in sync is renamed within an epoch");
    if (was.primary != 0 && was.primary != old->boot && now.primary != was.primary) {
      return problem("there is another primary, although the old one is still running");
    }
  }
  return "";
}

}  // namespace troupe
