// Workload: clients that call test actors during a storm, and check the answers.
//
// Destroy a workload before its testbed.
#pragma once

#include <optional>

#include "troupe/actors/registry.h"
#include "troupe/storm/linearizability.h"
#include "troupe/storm/testbed.h"

namespace troupe::sim {

class Workload : private kj::TaskSet::ErrorHandler {
 public:
  using Maker = std::function<std::unique_ptr<Workload>(Testbed&)>;
  // When no fault is left, all open calls must end within this time.
  static constexpr absl::Duration kIdleLimit = absl::Seconds(60);

  virtual ~Workload() noexcept(false) = default;

  virtual void Start() = 0;
  virtual void Stop() { stopped_ = true; }  // Begins no more calls. Open calls continue.
  // Reads the state of the actors and checks it. Call this after Stop(), when no fault is left.
  virtual void Check() = 0;
  // Reports each actor whose history is not linearizable. Returns for how many the search gave up.
  virtual size_t JudgeHistory(const LinearizabilityLimits& limits);
  // Returns a check that needs a simulated cluster of its own, and so runs when this one is gone.
  using Sequel = std::function<void(const Problem&)>;
  virtual Sequel MakeSequel() { return nullptr; }

  const std::string& name() const { return name_; }
  bool idle() const { return open_ == 0; }
  virtual std::string DescribeOpen();
  uint64_t answered() const { return answered_; }
  const History& history() const { return history_; }

 protected:
  Workload(std::string name, Testbed& bed, Random random)
      : name_(std::move(name)), bed_(bed), random_(random), tasks_(*this) {}

  // Returns nullopt if the history does not have all calls to this actor.
  virtual std::optional<Model> ModelOf(const std::string& /*key*/) const { return Model::kCounter; }
  // Calls `step` until Stop(), after random pauses whose average is `pause`.
  void Repeat(const std::string& client, absl::Duration pause, std::function<void()> step);
  // Waits until no call is open. After kIdleLimit, reports a problem and returns false.
  bool AwaitIdle();
  void Report(const std::string& what) { bed_.problem(name_, what); }
  // Returns true if neither a fault nor lack of time explains the error of a call. Lost state
  // counts as explained, because other checkers know whether the faults could destroy it.
  static bool IsUnexplained(const kj::Exception& error);

  const std::string name_;
  Testbed& bed_;
  Random random_;
  History history_;
  size_t open_ = 0;  // Number of open calls.
  uint64_t answered_ = 0;
  bool stopped_ = false;
  kj::TaskSet tasks_;

 private:
  void taskFailed(kj::Exception&& exception) override;
};

enum class WorkloadChoice : uint8_t { kBySeed, kAll };

// What modules must know about a run to add their workloads.
struct WorkloadPlan {
  uint64_t seed = 0;
  WorkloadChoice choice = WorkloadChoice::kBySeed;
  bool clocks_jump = false;  // The wall clocks of nodes may jump by minutes.
  bool one_process = true;   // Actors can share memory with each other and with their checker.
  double slowness = 1;       // Factor for the pauses of workloads whose actors grow with each call.
};

// Hosts the actors of the modules' workloads. Does nothing unless the program links the storm of
// the modules (tests/whole/storm).
std::vector<Workload::Maker> HostWorkloadsOfModules(const WorkloadPlan& plan, Registry& registry);

}  // namespace troupe::sim
