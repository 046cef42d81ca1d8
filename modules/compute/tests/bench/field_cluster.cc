#include "field_cluster.h"

#include <algorithm>
#include <filesystem>
#include <stdexcept>
#include <vector>

#include "absl/strings/str_join.h"
#include "bench/stopwatch.h"
#include "troupe/actors/client_access.h"
#include "troupe/membership/map/placement.h"
#include "troupe/runtime/kj_time.h"

namespace {

constexpr double kStartSecondsMax = 20;

std::vector<std::string> FreeAddresses(troupe::Network& network) {
  std::vector<kj::Own<troupe::Listener>> taken;
  std::vector<std::string> addresses;
  while (addresses.size() < FieldCluster::kNodes) {
    auto listener = network.Listen("127.0.0.1:0");
    if (!listener.ok()) throw std::runtime_error(listener.status().ToString());
    taken.push_back(kj::mv(*listener));
    const std::string address = taken.back()->address();
    if (network.Bind(address).ok()) addresses.push_back(address);
  }
  return addresses;
}

bool IsWhole(const troupe::SharedMap& map) {
  return map != nullptr && troupe::CountUp(*map) == FieldCluster::kNodes &&
         troupe::VotersAreWhole(*map) && std::ranges::all_of(map->shards, [](const auto& shard) {
           return shard.isr.size() == FieldCluster::kNodes;
         });
}

}  // namespace

FieldCluster::FieldCluster() : machine_(troupe::UvMachine::Create({.node = "bench"}).value()) {
  troupe::Network& network = machine_->control().network();
  const std::vector<std::string> addresses = FreeAddresses(network);
  for (size_t i = 0; i < kNodes; ++i) {
    nodes_[i].emplace(
        std::vector<std::string>{
            std::filesystem::canonical("/proc/self/exe"), kNodeCommand, "--name=" + NameOf(i),
            "--listen=" + addresses[i], "--join=" + absl::StrJoin(addresses, ","), "--expect=3",
            "--shards=16", "--workers=1", "--log-level=error", "--shared-dirs=/"},
        -1);
  }
  const Stopwatch watch;
  auto pause = [&] {
    if (watch.seconds() > kStartSecondsMax) throw std::runtime_error("the nodes form no cluster");
    Sleep(absl::Milliseconds(5));
  };
  for (const std::string& address : addresses) {
    while (network.Dial(address, absl::Seconds(1)).wait(machine_->wait_scope()).outcome !=
           troupe::DialOutcome::kConnected) {
      pause();
    }
  }
  client_.emplace(machine_->control(), troupe::ClientOptions{.nodes = addresses});
  while (!IsWhole(troupe::ClientAccess(*client_).map())) pause();
}

void FieldCluster::Sleep(absl::Duration time) {
  machine_->control().timer().afterDelay(troupe::ToKj(time)).wait(machine_->wait_scope());
}

double FieldCluster::RunPair(const std::string& function) {
  const troupe::Team team(client(), function);
  Wait(team.Start({.function = function, .ranks = 2, .nodes = {NameOf(0), NameOf(1)}}));
  const troupe::TeamStatus end = Wait(team.Wait());
  if (end.restarts != 0) throw std::runtime_error("a team has started again while it was measured");
  return std::stod(end.results.at(0));
}
