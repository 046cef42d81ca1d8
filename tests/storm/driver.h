// Driver: the course of every storm. A subclass supplies the cluster and its faults: simulated ones
// (sim_run.h) or real ones (tests/chaos/chaos_run.h).
#pragma once

#include "troupe/storm/workload.h"

namespace troupe::sim {

class Driver {
 public:
  virtual ~Driver() = default;
  const std::vector<std::unique_ptr<Workload>>& workloads() const { return workloads_; }
  size_t undecided() const { return undecided_; }  // Number of histories too hard to judge.

 protected:
  void Drive(const LinearizabilityLimits& limits = {2'000'000, 500'000}) {
    if (!Found()) return;
    for (const auto& workload : workloads_) workload->Start();
    Strike();
    const bool healed = Heal();
    for (const auto& workload : workloads_) {
      workload->Stop();
      if (healed && !over()) workload->Check();
      if (!over()) CheckNodes();
    }
    // This blocks the event loop of the clients, so it comes after their last call.
    for (const auto& workload : workloads_) {
      if (!over()) undecided_ += workload->JudgeHistory(limits);
    }
  }

  template <typename W>
  W* Add(std::unique_ptr<W> workload) {
    return static_cast<W*>(workloads_.emplace_back(std::move(workload)).get());
  }

  std::vector<std::unique_ptr<Workload>> workloads_;  // Clear it before the testbed is destroyed.

 private:
  virtual bool Found() = 0;   // Waits until the nodes are a cluster. Returns false if they fail to.
  virtual void Strike() = 0;  // Causes faults while time passes.
  virtual bool Heal() = 0;    // Lets the cluster recover. Returns false if it does not.
  virtual void CheckNodes() = 0;               // Makes the checks that no client can make.
  virtual bool over() const { return false; }  // True if further checks would tell nothing new.

  size_t undecided_ = 0;
};

}  // namespace troupe::sim
