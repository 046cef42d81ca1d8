#include "growth_of_clusters.h"

#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "bench_cluster.h"
#include "figures.h"
#include "growth_costs.h"
#include "inside.troupe.h"
#include "kj/debug.h"
#include "sizes.h"
#include "stopwatch.h"
#include "troupe/actors/client_access.h"
#include "troupe/membership/map/limits.h"

namespace {

using troupe::Task;

struct ClusterSize {
  int nodes;
  int shards;
};

// The calls go to these actors in turn, so they are spread over all nodes and over many shards.
constexpr uint64_t kSpreadActors = 10000;
constexpr uint64_t kSpreadCalls = 20000;  // In each round.
constexpr int kSpreadRounds = 5;
// The pause between two rounds of calls, in which the idle cost is measured. It must be under a
// second: after a second without calls, a worker runs its periodic work less often (Ticker).
constexpr kj::Duration kBetweenRounds = 400 * kj::MILLISECONDS;

// Makes calls that change their actors. Each node has kOpenCalls calls to work on, so the nodes of
// a large cluster are as busy as those of a small one.
void CallSpreadActors(BenchCluster& cluster, uint64_t calls) {
  const ItemWork take = [&cluster](uint64_t i) {
    return cluster.client().Get<Target>(absl::StrCat(i % kSpreadActors)).Take(1);
  };
  std::vector<Task<void>> loops;
  while (loops.size() < kOpenCalls * cluster.nodes().size()) {
    loops.push_back(WorkWhileLeft(calls, take));
  }
  for (auto& loop : loops) loop.Wait(cluster.scope());
}

// Returns the processor time per second that the cluster uses without calls.
double IdleCores(BenchCluster& cluster) {
  const double before = UsedSeconds(cluster);
  const Stopwatch watch;
  troupe::ClientAccess(cluster.client()).timer().afterDelay(kBetweenRounds).wait(cluster.scope());
  return (UsedSeconds(cluster) - before) / watch.seconds();
}

struct ClusterCost {
  double call_us = 0;  // Without the time that the cluster would have used anyway.
  double idle_us_per_second = 0;
};

ClusterCost MeasureCluster(const BenchSettings& settings, ClusterSize size) {
  BenchCluster cluster(settings, ClusterProcesses::OnLoopback(size.nodes),
                       {"--shards", absl::StrCat(size.shards)});
  CallSpreadActors(cluster, kSpreadActors);  // Activates the actors.
  std::vector<double> call, idle;
  for (int i = 0; i < (settings.length == Length::kQuick ? 1 : kSpreadRounds); ++i) {
    const double before = UsedSeconds(cluster);
    const Stopwatch watch;
    CallSpreadActors(cluster, kSpreadCalls);
    const double used = UsedSeconds(cluster) - before, seconds = watch.seconds();
    idle.push_back(IdleCores(cluster));
    call.push_back((used - idle.back() * seconds) / kSpreadCalls);
  }
  return {1e6 * Median(call), 1e6 * Median(idle)};
}

// Measures one cluster for each entry of `sizes`. `grows` selects the field that varies: the number
// of shards or of nodes. Reports how the cost of a call, and the idle cost per shard or node, grow
// with the size. `end` is extra text for the report's detail column.
void MeasureClusters(const BenchSettings& settings, const std::string& name,
                     std::vector<ClusterSize> sizes, int ClusterSize::*grows,
                     const std::string& end, Report& report) {
  if (name.find(settings.only) == std::string::npos) return;
  if (settings.length == Length::kQuick) sizes.resize(2);
  std::vector<double> call, idle;
  std::string call_steps, idle_steps;
  for (const ClusterSize& size : sizes) {
    const ClusterCost cost = MeasureCluster(settings, size);
    call.push_back(cost.call_us);
    idle.push_back(cost.idle_us_per_second / size.*grows);
    absl::StrAppendFormat(&call_steps, "%d:%.3g ", size.*grows, call.back());
    absl::StrAppendFormat(&idle_steps, "%d:%.1f ", size.*grows, idle.back());
  }
  report.Add({name + "/call", call.back() / Least(call), "x", kSlopeMax, call_steps + end});
  report.Add({name + "/idle", idle.back() / Least(idle), "x", kSlopeMax, idle_steps + end});
}

// Each client makes one change and goes. Its shard keeps the answer until a minute after the
// deadline.
void MeasureBriefClients(const BenchSettings& settings, Report& report) {
  const std::string name = "growth/brief_clients";
  if (name.find(settings.only) == std::string::npos) return;
  BenchCluster cluster(settings, ClusterProcesses::OnLoopback(kNodes));
  CallSpreadActors(cluster, kSpreadActors);
  std::vector<double> client, call;
  std::string client_steps, call_steps;
  int clients = 0;
  for (const int step : {100, 1000, 10'000}) {
    const double before = UsedSeconds(cluster), count = step - clients;
    for (; clients < step; ++clients)
      cluster.NewClient()->Get<Target>(absl::StrCat(clients)).Take(1).Wait(cluster.scope());
    const double between = UsedSeconds(cluster);
    CallSpreadActors(cluster, kSpreadCalls);
    client.push_back(1e6 * (between - before) / count);
    call.push_back(1e6 * (UsedSeconds(cluster) - between) / kSpreadCalls);
    absl::StrAppendFormat(&client_steps, "%d:%.0f ", step, client.back());
    absl::StrAppendFormat(&call_steps, "%d:%.3g ", step, call.back());
    if (settings.length == Length::kQuick) break;
  }
  report.Add({name + "/client", client.back() / Least(client), "x", kSlopeMax, client_steps});
  report.Add({name + "/call", call.back() / Least(call), "x", kSlopeMax, call_steps});
}

constexpr double kRefusalSeconds = 10;

// Checks that a node refuses to start with one shard more than the limit. Throws unless the node
// ends with an error that names the limit. Returns a text for the report.
std::string TryTooManyShards(const BenchSettings& settings) {
  const std::string shards = absl::StrCat(troupe::kShardsMax + 1);
  ClusterProcesses node({.binary = settings.programs + "/troupe-bench-node",
                         .directory = settings.directory,
                         .places = ClusterProcesses::OnLoopback(1),
                         .arguments = {"--shards", shards},
                         .prefix = "refused"});
  node.StartAll();
  for (const Stopwatch watch; !node.Ended(0); absl::SleepFor(absl::Milliseconds(10))) {
    KJ_REQUIRE(watch.seconds() < kRefusalSeconds, "a node runs with too many shards");
  }
  std::string error;
  std::getline(std::ifstream(node.nodes()[0].log_file), error);
  const auto bound = absl::StrCat("shards: expected a number from 1 to ", troupe::kShardsMax);
  KJ_REQUIRE(error.find(bound) != std::string::npos, "the error does not name the bound", error);
  return shards + ":bound";
}

}  // namespace

void MeasureGrowingClusters(const BenchSettings& settings, Report& report) {
  report.Begin("growth: costs in the largest cluster, divided by the least costs");
  report.Say("call N:T: with N shards, nodes or past clients, a change took T microseconds.");
  report.Say("idle N:T: without calls, each of N shards or nodes took T microseconds per second.");
  MeasureClusters(settings, "growth/1_node/shards",
                  {{1, 16}, {1, 256}, {1, 4096}, {1, 16384}, {1, troupe::kShardsMax}},
                  &ClusterSize::shards, TryTooManyShards(settings), report);
  MeasureClusters(settings, "growth/3_nodes/shards",
                  {{kNodes, 16}, {kNodes, 256}, {kNodes, 1024}, {kNodes, 4096}},
                  &ClusterSize::shards, "", report);
  MeasureClusters(settings, "growth/nodes", {{3, 256}, {6, 256}, {12, 256}, {24, 256}},
                  &ClusterSize::nodes, "", report);
  MeasureBriefClients(settings, report);
}
