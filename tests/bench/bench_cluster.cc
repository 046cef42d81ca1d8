#include "bench_cluster.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "coverage.h"
#include "kj/debug.h"
#include "server_process.h"
#include "sizes.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"

namespace {

// Returns the processors of this process. Asks only once, before any thread is pinned.
const std::vector<int>& AllCpus() {
  static const std::vector<int> cpus = Processors();
  return cpus;
}

ClusterPlan PlanOf(const BenchSettings& settings, std::vector<NodePlace> places,
                   std::vector<std::string> arguments, const std::string& binary) {
  if (std::ranges::count(arguments, "--workers") == 0) {
    arguments.insert(arguments.end(), {"--workers", "1"});
  }
  return {.binary = binary.empty() ? settings.programs + "/troupe-bench-node" : binary,
          .directory = settings.directory,
          .places = std::move(places),
          .arguments = std::move(arguments)};
}

}  // namespace

int ClientCpu() { return AllCpus().size() > 1 ? AllCpus()[0] : -1; }
int ServerCpu() { return AllCpus().size() > 1 ? AllCpus()[1] : -1; }

std::vector<NodePlace> PinnedPlaces(int count) {
  auto places = ClusterProcesses::OnLoopback(count);
  auto cpus = AllCpus();
  if (cpus.size() < 2) return places;
  places[0].cpu = ServerCpu();
  std::erase(cpus, ServerCpu());
  // Moves the client's own processor to the end of the list, so that a follower uses this processor
  // only if there is no other one.
  std::rotate(cpus.begin(), cpus.begin() + 1, cpus.end());
  for (size_t i = 1; i < places.size(); ++i) places[i].cpu = cpus[(i - 1) % cpus.size()];
  return places;
}

kj::Own<troupe::Client> ConnectToFullCluster(troupe::UvMachine& machine,
                                             const std::vector<std::string>& nodes) {
  auto& host = machine.control();
  const absl::Time deadline = host.clock().Now() + kStartLimit;
  for (;;) {
    // Only a new client is sure to get the whole newest cluster map.
    auto client =
        kj::heap<troupe::Client>(host, troupe::ClientOptions{.nodes = nodes, .name = "bench"});
    client->Connected(kStartLimit).Wait(machine.wait_scope());
    const auto cover = Cover(*troupe::ClientAccess(*client).map());
    if (cover.full() && cover.up == nodes.size()) return client;
    KJ_REQUIRE(host.clock().Now() < deadline, "the cluster did not become complete in time");
    host.timer().afterDelay(50 * kj::MILLISECONDS).wait(machine.wait_scope());
  }
}

BenchCluster::BenchCluster(const BenchSettings& settings, std::vector<NodePlace> places,
                           std::vector<std::string> arguments, std::string binary)
    : BenchCluster(PlanOf(settings, std::move(places), std::move(arguments), binary)) {}

BenchCluster::BenchCluster(ClusterPlan plan, std::optional<troupe::Certificates> certificates)
    : processes_(std::move(plan)), certificates_(std::move(certificates)) {
  processes_.StartAll();
  Connect();
}

void BenchCluster::Connect() {
  if (machine_.get() == nullptr) {
    machine_ = troupe::UvMachine::Create({.node = "bench", .certificates = certificates_}).value();
  }
  client_ = ConnectToFullCluster(*machine_, processes_.addresses());
}

kj::Own<troupe::Client> BenchCluster::NewClient() {
  return kj::heap<troupe::Client>(
      machine_->control(), troupe::ClientOptions{.nodes = processes_.addresses(), .name = "bench"});
}

void BenchCluster::Disconnect() {
  client_ = nullptr;
  machine_ = nullptr;
}

std::string BenchCluster::NewAffinity() {
  constexpr int kTries = 100000;
  const auto& map = *troupe::ClientAccess(*client_).map();
  for (int i = 0; i < kTries; ++i) {
    const std::string affinity = absl::StrCat("{", ++affinities_, "}");
    const auto shard = troupe::ShardOf({0, affinity}, map);
    const auto* primary = map.FindBoot(map.shards[shard].primary);
    if (primary != nullptr && primary->name == nodes()[0].name) return affinity;
  }
  KJ_FAIL_REQUIRE("the first node leads no shard");
}
