// SimTestbed: lets workloads use a simulated cluster, which must outlive it.
#pragma once

#include "troupe/sim/cluster.h"
#include "troupe/storm/testbed.h"

namespace troupe::sim {

class SimTestbed final : public Testbed {
 public:
  SimTestbed(Cluster& cluster, Problem report) : Testbed(std::move(report)), cluster_(cluster) {}
  Cluster& cluster() { return cluster_; }

  absl::Time Now() override { return cluster_.world().Now(); }
  bool RunUntil(std::function<bool()> done, absl::Duration limit) override {
    return cluster_.RunUntil(std::move(done), limit);
  }
  void After(absl::Duration delay, std::function<void()> step) override {
    cluster_.world().After(delay, std::move(step));
  }
  std::vector<std::string> names() override { return cluster_.names(); }
  SharedMap NewestMap() override { return cluster_.NewestMap(); }
  Client& AddClient(const std::string& name) override { return cluster_.AddClient(name); }
  Client& client(const std::string& name) override { return cluster_.client(name); }
  void RemoveClient(const std::string& name) override { cluster_.RemoveClient(name); }
  Host& AddMachine(const std::string& name) override {
    return cluster_.world().AddMachine(name).control();
  }
  Client& AddClientOn(Host& machine, const std::string& name) override {
    ClientOptions options{.nodes = {}, .name = name};
    for (const auto& node : cluster_.names()) options.nodes.push_back(cluster_.AddressOf(node));
    return *spared_.emplace_back(std::make_unique<Client>(machine, options));
  }

 private:
  Cluster& cluster_;
  std::vector<std::unique_ptr<Client>> spared_;
};

}  // namespace troupe::sim
