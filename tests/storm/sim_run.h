// SimRun: a storm in the simulator, where the Invariants look inside of the nodes. Its subclasses
// (run.cc, trial.cc) choose the cluster and the faults.
#pragma once

#include <set>

#include "troupe/storm/driver.h"
#include "troupe/storm/invariants.h"
#include "troupe/storm/run.h"
#include "troupe/storm/sim_testbed.h"

namespace troupe::sim {

class SimRun : public Driver {
 public:
  ~SimRun() override;
  static RunResult Run(std::unique_ptr<SimRun> run);

 protected:
  static constexpr absl::Duration kCheckEvery = absl::Milliseconds(1);  // For the Invariants.

  SimRun(const RunOptions& options, std::string_view name)
      : options_(options), random_(Random(options.seed).Fork(name)) {}

  virtual void Play() = 0;  // Calls the next two functions, and then Drive().
  void StartCluster(ClusterOptions cluster);
  void StartCheckers(const std::optional<LedgerOptions>& ledgers);
  void Note(const std::string& checker, std::string text);
  void CheckNodes() override { invariants_->CheckCopies(); }
  bool over() const override { return !result_.problems.empty(); }

  const RunOptions& options_;
  RunResult result_;
  Random random_;
  Registry registry_;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<SimTestbed> bed_;
  std::unique_ptr<Invariants> invariants_;
  Ledgers* ledgers_ = nullptr;

 private:
  void PlayAndCount();
  void Hear(const std::string& checker, const std::string& what);

  std::set<std::string> heard_;  // The checkers that have found a problem.
};

}  // namespace troupe::sim
