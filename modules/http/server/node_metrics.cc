// CollectMetrics(): collects the figures of the node for monitoring systems.
#include <algorithm>
#include <map>
#include <utility>

#include "troupe/actors/node/node_workers.h"
#include "troupe/http/server/node_pages.h"
#include "troupe/membership/map/placement.h"
#include "troupe/membership/map/restoration.h"
#include "troupe/metrics/metrics_text.h"
#include "troupe/runtime/cluster_clock.h"
#include "troupe/runtime/machine_figures.h"
#include "troupe/runtime/program_build.h"
#include "troupe/runtime/version.h"

namespace troupe {
namespace {

void AddCalls(const WorkerStatus& sum, const Registry& registry, MetricsText& out) {
  auto for_each_method = [&](auto add) {
    for (const auto& [key, calls] : sum.calls) {
      const auto& [id, method] = key;
      if (const ActorType* type = registry.Find(id))
        add(type->name, method.substr(method.rfind('.') + 1), calls.totals);
    }
  };
  using Name = const std::string&;
  out.Begin("troupe_call_seconds", "histogram",
            "Time from the arrival of a call at the node that runs it to its answer. The method is "
            "empty for calls that were refused before they reached one.");
  for_each_method([&](Name type, Name method, const CallTotals& totals) {
    out.Add({{"type", type}, {"method", method}}, Latencies::kLimits, totals.took,
            absl::ToDoubleSeconds(totals.all));
  });
  out.Begin("troupe_call_errors_total", "counter",
            "Calls that got an error: one that the schema declares (declared), one about the "
            "caller's rights or idempotency key (denied), any other error of the actor (failed), "
            "or a refusal or timeout (refused).");
  for_each_method([&](Name type, Name method, const CallTotals& totals) {
    for (const auto& [kind, count] :
         {std::pair("declared", totals.declared), std::pair("denied", totals.denied),
          std::pair("failed", totals.failed), std::pair("refused", totals.refused)})
      out.Add({{"type", type}, {"method", method}, {"kind", kind}}, static_cast<double>(count));
  });
  out.Begin("troupe_calls_unanswered", "gauge", "Calls that are waiting or running now.");
  for_each_method([&](Name type, Name method, const CallTotals& totals) {
    if (method.empty()) out.Add({{"type", type}}, static_cast<double>(totals.unanswered));
  });
}

void AddVoters(const ClusterState& map, MetricsText& out) {
  const auto up = std::ranges::count_if(map.voters, [&map](const VoterId& voter) {
    const NodeEntry* node = map.FindNode(voter.node);
    return node != nullptr && node->alive() && VoterOf(*node) == voter;
  });
  out.Begin("troupe_cluster_voters", "gauge",
            "Nodes that vote on the cluster map. A failover needs more than half of them up.");
  out.Add({{"state", "up"}}, static_cast<double>(up));
  out.Add({{"state", "down"}}, static_cast<double>(std::ssize(map.voters) - up));
}

// Adds the figures that come from this node's newest cluster map.
void AddMap(const ClusterState& map, Boot self, absl::Time wall_now, MetricsText& out) {
  const std::vector<size_t> wanted = ReplicasWanted(map, ReplicaNodes(map));
  int primaries = 0, replicas = 0, incomplete = 0, without_primary = 0, lost = 0, moves = 0;
  for (ShardId id = 0; id < map.shards.size(); ++id) {
    const ShardEntry& shard = map.shards[id];
    if (shard.primary == self) ++primaries;
    if (std::ranges::binary_search(shard.isr, self)) ++replicas;
    if (shard.state == ShardState::kLost) ++lost;
    if (shard.state == ShardState::kNoPrimary) ++without_primary;
    if (shard.isr.size() < wanted[map.RoleOf(id)]) ++incomplete;
    moves += static_cast<int>(shard.learners.size());
  }
  out.Begin("troupe_cluster_nodes", "gauge", "Nodes of the cluster, by state.");
  for (const NodeState state : {NodeState::kUp, NodeState::kDraining, NodeState::kDown}) {
    out.Add({{"state", Name(state)}},
            static_cast<double>(std::ranges::count(map.nodes, state, &NodeEntry::state)));
  }
  out.Add("troupe_cluster_shards", "gauge", "Shards of the cluster.",
          static_cast<double>(map.shards.size()));
  out.Add("troupe_cluster_shards_incomplete", "gauge",
          "Shards with fewer replicas than the nodes could have.", incomplete);
  out.Add("troupe_cluster_shards_without_primary", "gauge",
          "Shards whose actors cannot be called until a node comes back.", without_primary);
  out.Add("troupe_cluster_shards_lost", "gauge", "Shards that have lost all their replicas.", lost);
  const auto is_forked = [](const ShardEntry& shard) { return !shard.forked.empty(); };
  out.Add("troupe_cluster_shards_forked", "gauge",
          "Shards that refuse writes until an operator chooses one of their histories.",
          static_cast<double>(std::ranges::count_if(map.shards, is_forked)));
  out.Add("troupe_cluster_replicas_arriving", "gauge", "Replicas that are being made on some node.",
          moves);
  const auto is_recent = [wall_now](const Bug& bug) { return bug.IsRecentCrash(wall_now); };
  out.Add("troupe_cluster_recent_crashes", "gauge", "Crashes of nodes in the last hour.",
          static_cast<double>(std::ranges::count_if(map.bugs, is_recent)));
  out.Add("troupe_cluster_map_version", "gauge",
          "Version of the cluster map that this node knows. Rises with every change.",
          static_cast<double>(map.version));
  out.Add("troupe_format_level", "gauge",
          "The cluster's format level. Programs that do not know it cannot be nodes.",
          map.format_level);
  out.Add("troupe_cluster_held", "gauge",
          "1 from a restore until `troupe release`. The cluster then refuses writes.",
          Restoration::Of(map).held() ? 1 : 0);
  out.Add("troupe_shards_primary", "gauge", "Shards that this node serves.", primaries);
  out.Add("troupe_shards_replicas", "gauge", "Replicas on this node, also those that it serves.",
          replicas);
}

void AddMemory(MemoryBudget& memory, MetricsText& out) {
  out.Add("troupe_memory_used_bytes", "gauge", "Memory that counts against the budget.",
          static_cast<double>(memory.used_bytes()));
  out.Add("troupe_memory_budget_bytes", "gauge", "Memory that this node may use.",
          static_cast<double>(memory.limit_bytes()));
  out.Add("troupe_memory_level", "gauge", "0: enough. 1: nearly full. 2 to 4: growth is refused.",
          static_cast<double>(memory.level()));
  out.Add("troupe_transfers_ended_total", "counter",
          "Connections that were ended because their clients sent or read too slowly.",
          static_cast<double>(memory.buffers().ended));
}

void AddProcess(const MachineFigures& process, MetricsText& out) {
  out.Add("process_cpu_seconds_total", "counter", "Processor time used.", process.cpu_seconds);
  out.Add("process_resident_memory_bytes", "gauge", "Memory in use.",
          static_cast<double>(process.resident_bytes));
  out.Add("process_open_fds", "gauge", "Open file descriptors.",
          static_cast<double>(process.open_files));
  out.Add("process_max_fds", "gauge", "The limit for open file descriptors.",
          static_cast<double>(process.files_max));
  out.Add("process_start_time_seconds", "gauge", "When this process started, as a Unix time.",
          absl::ToDoubleSeconds(
              absl::Trunc(process.started - absl::UnixEpoch(), absl::Milliseconds(1))));
  if (process.disk_size > 0) {
    out.Add("troupe_recent_kills", "gauge",
            "Processes of this node that were killed in the last hour, or have lost power.",
            process.recent_kills);
    out.Add("troupe_disk_room_bytes", "gauge",
            "Free bytes that are left until actors can no longer grow. The node needs the rest to "
            "rewrite its files.",
            static_cast<double>(process.disk_room));
    out.Add("troupe_disk_free_bytes", "gauge", "Free bytes on the disk of the data directory.",
            static_cast<double>(process.disk_free));
    out.Add("troupe_disk_size_bytes", "gauge", "Size of the disk of the data directory.",
            static_cast<double>(process.disk_size));
  }
  if (process.certificates_end != absl::InfiniteFuture()) {
    out.Add("troupe_certificate_expiry_timestamp_seconds", "gauge",
            "When the first of the node's certificates expires, as a Unix time.",
            absl::ToDoubleSeconds(process.certificates_end - absl::UnixEpoch()));
  }
}

// Adds the figures that need neither a cluster nor the workers.
void AddOwnFigures(NodeSelf& node, MetricsText& out) {
  out.Add("troupe_node_joined", "gauge",
          "1 if this process has joined its cluster and started its workers, else 0.",
          node.workers().running() ? 1 : 0);
  out.Begin("troupe_build_info", "gauge",
            "Always 1. The labels name the build of the program and the version of troupe.");
  out.Add({{"build", NameOfBuild(node.options().membership.build)}, {"version", kVersion}}, 1);
  const DiskFigures disk = node.disk_figures();
  out.Add("troupe_disk_refuses_growth", "gauge",
          "1 if the disk is so full that actors may not grow on this node, else 0.",
          disk.refuses_growth ? 1 : 0);
  out.Add("troupe_disk_damaged", "gauge",
          "1 if this node has damaged files, or has found such within an hour, else 0.",
          disk.is_damaged || disk.was_damaged ? 1 : 0);
  AddProcess(node.machine().figures(), out);
}

void AddSources(const auto& candidates, MetricsText& out) {
  for (const auto& candidate : candidates) {
    if (auto* source = dynamic_cast<const MetricsSource*>(candidate.get())) source->AddMetrics(out);
  }
}

}  // namespace

std::string MetricsWithoutWorkers(NodeSelf& node) {
  MetricsText out;
  AddOwnFigures(node, out);
  return out.Take();
}

kj::Promise<std::string> CollectMetrics(NodeSelf& node) {
  return node.workers().SumOfStatus().then([&node](WorkerStatus&& sum) {
    Membership& membership = node.membership();
    MetricsText out;
    AddCalls(sum, node.registry(), out);
    out.Add("troupe_actors", "gauge", "Actors that are active on this node.",
            static_cast<double>(sum.activations));
    out.Add("troupe_actors_stored", "gauge", "Actors of which this node has a replica.",
            static_cast<double>(sum.stored_actors));
    out.Add("troupe_actors_suspended", "gauge",
            "Actors on this node that are suspended because they failed too often.",
            static_cast<double>(sum.suspended));
    out.Add("troupe_runs_paused", "gauge",
            "Runs on this node that have had an effect and cannot go on. Each holds its actor.",
            static_cast<double>(sum.paused_runs.count));
    out.Add("troupe_dead_letters", "gauge",
            "Work that has failed while nobody waited for it, and that this node keeps for an "
            "operator.",
            static_cast<double>(sum.dead_letters.count));
    out.Begin("troupe_work_failing", "gauge",
              "Reminders and steps of workflows on this node that keep failing, and are retried.");
    for (const auto& [what, tally] : sum.failing)
      out.Add({{"what", what}}, static_cast<double>(tally.count));
    out.Add(
        "troupe_last_backup_timestamp_seconds", "gauge",
        "When the cluster's last backup was made, as a Unix time. 0 if this node knows of none.",
        static_cast<double>(absl::ToUnixSeconds(sum.last_backup)));
    out.Add("troupe_one_way_calls_waiting", "gauge",
            "One-way calls that wait for actors of this node.",
            static_cast<double>(sum.told_waiting));
    out.Add("troupe_one_way_calls_failed_total", "counter",
            "One-way calls and messages of topics that have failed, also with declared errors.",
            static_cast<double>(sum.told_failures));
    out.Begin("troupe_peer_slow", "gauge",
              "1 for each other node that this node finds much slower than the rest. The cause is "
              "disk, network, processor or load.");
    for (const auto& [peer, slowness] : sum.slow)
      out.Add({{"peer", peer}, {"cause", NameOf(slowness.cause)}}, 1);
    out.Add("troupe_shards_damaged", "gauge",
            "Shards of this node with records that are damaged on all running nodes.",
            static_cast<double>(sum.losses.count));
    out.Add("troupe_shards_stalled", "gauge",
            "Shards of this node that keep calls waiting, or are closed for a restore.",
            static_cast<double>(sum.stalled.size()));
    out.Add("troupe_blocked_seconds_total", "counter",
            "Time for which event loops were blocked, for example by a method that computes.",
            absl::ToDoubleSeconds(sum.blocked));
    const ClusterClock& clock = ClusterClock::Of(node.machine().control());
    AddMap(*membership.map(), node.boot(), clock.Now(), out);
    out.Add("troupe_clock_offset_seconds", "gauge",
            "How far this node's own clock is ahead of the cluster's time. Negative if behind.",
            absl::ToDoubleSeconds(absl::Trunc(clock.OwnClockAhead(), absl::Milliseconds(1))));
    out.Add("troupe_expiry_held", "gauge",
            "1 if no actors expire until an operator confirms a jump of the clock, else 0.",
            clock.setting().before_jump ? 1 : 0);
    AddVoters(*membership.map(), out);
    out.Add("troupe_failovers_total", "counter",
            "Shards that this node has taken over from a node that has failed.",
            static_cast<double>(sum.failovers));
    out.Begin("troupe_disk_flush_seconds", "histogram",
              "Time from handing changes to the disk until it reports them as flushed.");
    out.Add({}, Latencies::kLimits, sum.flushes.took, absl::ToDoubleSeconds(sum.flushes.all));
    out.Begin("troupe_members", "gauge", "Nodes by what this node hears from them.");
    std::map<std::string, int> members = {{"alive", 0}, {"suspect", 0}, {"down", 0}};
    for (const auto& member : membership.members()) ++members[member.state];
    for (const auto& [state, count] : members) out.Add({{"state", state}}, count);
    out.Add("troupe_coordinator", "gauge", "1 if this node coordinates the cluster, else 0.",
            membership.coordinator() == node.options().membership.node ? 1 : 0);
    out.Add("troupe_majority_answers", "gauge",
            "1 if a majority of the voters answers this node, else 0.",
            membership.IsStranded() ? 0 : 1);
    AddMemory(node.workers().memory(), out);
    AddOwnFigures(node, out);
    AddSources(node.registry().modules(), out);
    if (const auto& types = node.registry().types(); !types.empty())
      AddSources(*types.begin()->second.extensions, out);  // They are the same for all types.
    return out.Take();
  });
}

}  // namespace troupe
