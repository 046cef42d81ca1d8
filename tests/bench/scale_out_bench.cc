#include "scale_out_bench.h"

#include <signal.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "bench.capnp.h"
#include "closed_loop.h"
#include "cluster_processes.h"
#include "cpu_quota.h"
#include "figures.h"
#include "kj/debug.h"
#include "sizes.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/uv_machine.h"

namespace {

constexpr size_t kFounders = 3;
constexpr size_t kGrown = 6;
constexpr size_t kActors = 5000;
constexpr size_t kInFlight = 64;
constexpr double kSlice = 0.5;  // Seconds of load between two checks of the cluster map.
constexpr double kGrowLimit = 30;
// While nodes join or leave, the 99th percentile of call times may rise at most by this factor.
constexpr double kLongerAtMost = 5;
constexpr double kUnevenAtMost = 0.2;
// Six nodes must answer 1.7 times as many calls as three.
constexpr double kThreeOverSix = 1 / 1.7;
constexpr double kShareOfCpu = 0.11;

// Returns the largest deviation of any node's number of replicas or primaries from an equal share.
// 0.2 means a deviation of 20 %.
double Unevenness(const troupe::ClusterState& map) {
  std::map<troupe::ReplicaId, double> replicas, primaries;
  double all_replicas = 0;
  for (const auto& node : map.nodes) {
    if (node.state == troupe::NodeState::kUp) replicas[node.boot] = primaries[node.boot] = 0;
  }
  for (const auto& shard : map.shards) {
    if (primaries.contains(shard.primary)) ++primaries[shard.primary];
    for (troupe::ReplicaId replica : shard.isr) {
      if (replicas.contains(replica)) ++replicas[replica], ++all_replicas;
    }
  }
  double most = 0;
  const auto nodes = static_cast<double>(replicas.size());
  for (const auto& [replica, count] : replicas) {
    most = std::max(most, std::abs(count / (all_replicas / nodes) - 1));
  }
  for (const auto& [replica, count] : primaries) {
    most = std::max(most, std::abs(count / (static_cast<double>(map.shards.size()) / nodes) - 1));
  }
  return most;
}

// A cluster of node processes, and a client that calls its actors. If a call fails, the benchmark
// ends.
class Field {
 public:
  // `machine` must outlive this object.
  Field(troupe::UvMachine& machine, const BenchSettings& settings, const std::string& name)
      : machine_(machine),
        cluster_({.binary = settings.programs + "/troupe-bench-node",
                  .directory = settings.directory,
                  .places = ClusterProcesses::OnLoopback(kGrown),
                  .arguments = {"--workers", "1"},
                  .prefix = name,
                  .founders = kFounders}) {
    cluster_.StartAll();
    client_.emplace(machine_.control(), troupe::ClientOptions{.nodes = cluster_.addresses()});
    client_->Connected(kStartLimit).Wait(machine_.wait_scope());
    for (size_t i = 0; i < kActors; ++i) {
      counters_.push_back(client_->Get<Counter>(absl::StrCat("counter", i)));
    }
  }

  LoopResult Load(double seconds, size_t in_flight = kInFlight) {
    ClosedLoop loop(
        [this](uint64_t i) {
          return counters_[i * 7919 % kActors].addRequest().send().ignoreResult();
        },
        in_flight, Latencies::kKeep);
    LoopResult result = loop.Run(machine_.wait_scope(), seconds);
    calls_ += result.calls;
    return result;
  }

  // Calls actors until `done` returns true for the newest cluster map. Returns how many seconds
  // that took, or nullopt if it took longer than `limit` seconds. Adds the duration of each call to
  // `latencies`.
  template <typename Done>
  std::optional<double> LoadUntil(Done done, double limit, std::vector<double>& latencies) {
    const absl::Time began = machine_.control().clock().Now();
    while (true) {
      auto slice = Load(kSlice);
      latencies.insert(latencies.end(), slice.latencies_us.begin(), slice.latencies_us.end());
      const auto seconds = absl::ToDoubleSeconds(machine_.control().clock().Now() - began);
      if (done(*NewestMap())) return seconds;
      if (seconds > limit) return std::nullopt;
    }
  }

  // Connects a new client, because a new client gets the whole newest cluster map. A client that is
  // connected already gets only the changes that concern its calls.
  troupe::SharedMap NewestMap() {
    troupe::Client fresh(machine_.control(), {.nodes = cluster_.addresses()});
    fresh.Connected(kStartLimit).Wait(machine_.wait_scope());
    return troupe::ClientAccess(fresh).map();
  }

  ClusterProcesses& cluster() { return cluster_; }
  uint64_t calls() const { return calls_; }

 private:
  troupe::UvMachine& machine_;
  ClusterProcesses cluster_;
  std::optional<troupe::Client> client_;
  std::vector<Counter::Client> counters_;
  uint64_t calls_ = 0;
};

bool IsEven(const troupe::ClusterState& map, size_t nodes) {
  const bool in_sync =
      std::all_of(map.shards.begin(), map.shards.end(), [](const troupe::ShardEntry& shard) {
        return shard.learners.empty() && shard.isr.size() == 3;
      });
  return in_sync && CountUp(map) == nodes && Unevenness(map) <= kUnevenAtMost;
}

void MeasureScaleOut(const BenchSettings& settings, Report& report) {
  report.Begin(absl::StrFormat(
      "scale-out: %d nodes under %d open calls to %d actors become %d, and %d again by SIGTERM; a "
      "call that fails ends the run",
      kFounders, kInFlight, kActors, kGrown, kFounders));
  auto machine = troupe::UvMachine::Create({.node = "bench"}).value();
  Field field(*machine, settings, "g");
  const double calm = settings.length == Length::kQuick ? 1 : 5;
  field.Load(calm);  // Warms up the cluster.
  const double before = Quantile(field.Load(calm).latencies_us, 0.99);
  auto change = [&](const std::string& name, size_t nodes, auto begin) {
    std::vector<double> latencies;
    const absl::Time began = machine->control().clock().Now();
    begin(latencies);
    const auto last = field.LoadUntil(
        [&](const troupe::ClusterState& map) { return IsEven(map, nodes); }, kGrowLimit, latencies);
    const double seconds = absl::ToDoubleSeconds(machine->control().clock().Now() - began);
    report.Add({absl::StrCat("scale-out/", name, "/even_after"), last ? seconds : 2 * kGrowLimit,
                "s", kGrowLimit, "replicas and primaries of each node within 20 % of its share"});
    report.Add(
        {absl::StrCat("scale-out/", name, "/p99"), Quantile(latencies, 0.99) / before, "x",
         kLongerAtMost,
         absl::StrFormat("%.1f ms, %.1f before; longest %.0f ms", Quantile(latencies, 0.99) / 1000,
                         before / 1000, Most(latencies) / 1000)});
  };
  change("three_to_six", kGrown, [&](auto&) {
    for (size_t i = kFounders; i < kGrown; ++i) field.cluster().Start(i);
  });
  const double after = Quantile(field.Load(calm).latencies_us, 0.99);
  report.Say(absl::StrFormat("  p99 with six nodes at rest: %.1f ms", after / 1000));
  // The nodes leave one after another, as when an orchestrator shrinks a cluster.
  change("six_to_three", kFounders, [&](std::vector<double>& latencies) {
    for (size_t nodes = kGrown; nodes > kFounders; --nodes) {
      field.cluster().Kill(nodes - 1, SIGTERM);
      field.LoadUntil([&](const auto& map) { return CountUp(map) < nodes; }, kGrowLimit, latencies);
    }
  });
  report.Say(absl::StrFormat("%d calls, none failed", field.calls()));
}

void MeasureCapacity(const BenchSettings& settings, Report& report) {
  auto quota = CpuQuota::Make(kShareOfCpu);
  if (!quota.ok()) {
    return report.Begin(absl::StrCat("capacity: skipped: ", std::string(quota.status().message())));
  }
  report.Begin(absl::StrFormat(
      "capacity: what three nodes answer, and then six, each held to %.0f %% of a processor",
      100 * kShareOfCpu));
  constexpr size_t kMany = 1024;  // Number of open calls, which is enough to keep every node busy.
  auto machine = troupe::UvMachine::Create({.node = "bench"}).value();
  Field three(*machine, settings, "c"), six(*machine, settings, "d");
  auto hold = [&](Field& field, size_t first, size_t end) {
    for (size_t i = first; i < end; ++i) {
      const auto held = (*quota)->Hold(field.cluster().nodes()[i].pid);
      KJ_REQUIRE(held.ok(), held.ToString().c_str());
    }
  };
  std::vector<double> latencies;
  for (Field* field : {&three, &six}) {
    field->LoadUntil([](const auto& map) { return IsEven(map, kFounders); }, kGrowLimit, latencies);
    hold(*field, 0, kFounders);
  }
  for (size_t i = kFounders; i < kGrown; ++i) six.cluster().Start(i);
  hold(six, kFounders, kGrown);
  const auto even =
      six.LoadUntil([](const auto& map) { return IsEven(map, kGrown); }, 2 * kGrowLimit, latencies);
  // The two clusters are measured alternately, because the speed of a shared machine changes from
  // minute to minute.
  const int rounds = settings.length == Length::kQuick ? 1 : 7;
  std::vector<double> of_three, of_six, ratios;
  for (int i = 0; i < rounds; ++i) {
    of_three.push_back(1e6 / three.Load(1.5, kMany).us_per_call());
    of_six.push_back(1e6 / six.Load(1.5, kMany).us_per_call());
    ratios.push_back(of_three.back() / of_six.back());
  }
  const double ratio = Median(ratios);
  report.Add({"scale-out/capacity/three_over_six", ratio, "", kThreeOverSix,
              absl::StrFormat("%.0f calls a second with three, %.0f with six: %.2f times; %s",
                              Median(of_three), Median(of_six), 1 / ratio,
                              even ? absl::StrFormat("even after %.0f s", *even) : "not even")});
}

}  // namespace

void RunScaleOutBench(const BenchSettings& settings, Report& report) {
  MeasureScaleOut(settings, report);
  MeasureCapacity(settings, report);
}
