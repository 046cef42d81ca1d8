// Grid: a simulated cluster with a bag, for the tests of bags and volunteers.
#pragma once

#include <random>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "troupe/compute/bag.h"
#include "troupe/compute/program.h"
#include "troupe/compute/volunteer.h"
#include "troupe/permissions/authorization.h"
#include "troupe/sim/cluster.h"

namespace troupe::bag_test {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Workers = BagOptions::Workers;

struct Work {
  enum Kind : uint64_t { kPlain, kThrows, kCrashes, kSlowAtFirst, kThrowsOnA, kHangs };
  uint64_t millis = 0;
  Kind kind = kPlain;
};

inline uint64_t ResultOf(uint64_t number) { return number * 7 + 1; }

// A cluster whose program has the task function "work", and records all starts of tasks.
class Grid {
 public:
  struct Start {
    std::string worker;
    uint64_t disturbances;  // Of the worker, so far.
  };

  explicit Grid(uint64_t seed, std::vector<std::string> nodes = {"a", "b", "c"},
                const std::string& permissions = "") {
    if (!permissions.empty()) {
      program.registry().With<Authorization>(Permissions::Parse(permissions, "test"));
    }
    program.Tasks("work", [this](TaskContext& task, Work work) { return Run(task, work); });
    program.Worker({2, [this] { return std::make_unique<FakeChild>(*this); }});
    cluster.emplace(sim::ClusterOptions{.seed = seed, .nodes = nodes}, program.registry());
    bag.emplace(cluster->AddClient("driver"), "work");
    EXPECT_TRUE(cluster->AwaitStable()) << cluster->Describe();
  }
  ~Grid() { volunteers.clear(); }

  // Opens the bag and adds one task for each element of `work`.
  void Fill(BagOptions options, const std::vector<Work>& work) {
    cluster->Await(bag->Open(options));
    cluster->Await(bag->Add(0, work));
  }
  // Reads the outcomes of all tasks. Checks that each task has ended exactly once, and that each
  // result is right. Returns the numbers of the failed tasks.
  std::set<uint64_t> Collect(size_t tasks) {
    std::set<uint64_t> seen, failed;
    for (std::vector<TaskEnd> ends; !(ends = Next(seen.size())).empty();) {
      for (const TaskEnd& end : ends) {
        if (!seen.insert(end.number).second) throw std::runtime_error("a task has ended twice");
        if (end.failed) failed.insert(end.number);
        EXPECT_EQ(end.result, end.failed ? "" : ToBytes(ResultOf(end.number))) << end.number;
      }
    }
    EXPECT_EQ(seen.size(), tasks);
    return failed;
  }
  std::vector<TaskEnd> Next(uint64_t cursor) {
    return cluster->Await(bag->Next(cursor), absl::Minutes(5));
  }
  template <typename T>
  std::string ErrorOf(Task<T> task) {
    try {
      cluster->Await(std::move(task));
    } catch (const kj::Exception& error) {
      return error.getDescription().cStr();
    }
    return "no error";
  }

  // The volunteer is behind a NAT: no node can dial it.
  void AddVolunteer(const std::string& name, TaskFunctions functions,
                    const std::string& token = "") {
    SimWorld& sim = world();
    const bool known = !volunteers.try_emplace(name).second;
    Machine& machine = known ? sim.Restart(name) : sim.AddMachine(name);
    ClientOptions client{.nodes = {}, .name = name};
    if (!token.empty()) client.metadata = {{kAuthorization, token}};
    for (const std::string& node : cluster->names()) {
      client.nodes.push_back(cluster->AddressOf(node));
      sim.Refuse(node, name);
    }
    volunteers[name] =
        std::make_unique<Volunteer>(machine, client, functions, TaskWorkerOptions{1});
    sim.OnDestroy(name, [this, name] { volunteers[name] = nullptr; });
  }

  SimWorld& world() { return cluster->world(); }
  absl::Time Now() { return world().Now(); }

  Program program;
  std::map<uint64_t, std::vector<Start>> starts;  // By the number of the task.
  // For each node, counts the starts and ends of faults that may get the node marked
  // down. So the count is odd during such a fault.
  std::map<std::string, uint64_t> disturbances;
  std::set<uint64_t> started_in_vain;  // Tasks that started again although their worker was well.
  std::set<std::string> childless;     // The nodes that cannot start child processes.
  int failed_starts = 0;
  std::shared_ptr<int> children = std::make_shared<int>();  // Each child has a copy.
  int stopped_runs = 0;
  std::optional<sim::Cluster> cluster;
  std::optional<Bag> bag;
  std::map<std::string, std::unique_ptr<Volunteer>> volunteers;

 private:
  struct FakeChild final : TaskProcess {
    explicit FakeChild(Grid& owner) : grid(owner) {}
    RunOutcome Run(const std::string& function, TaskContext& task, std::string_view in) override {
      if (grid.childless.contains(task.worker())) {
        ++grid.failed_starts;
        return {RunOutcome::Kind::kUnable, "no memory"};
      }
      const Work work = FromBytes<Work>(in);
      if (work.kind != Work::kCrashes) {
        return RunTask(grid.program.task_functions(), function, task, in);
      }
      task.Sleep(absl::Milliseconds(work.millis));
      return {RunOutcome::Kind::kCrashed, "boom"};
    }
    Grid& grid;
    const std::shared_ptr<int> alive = grid.children;
  };

  uint64_t Run(TaskContext& task, Work work) {
    const std::string worker = task.worker();
    auto& own = starts[task.number()];
    own.push_back({worker, disturbances[worker]});
    const auto well = [this](const Start& start) {
      return start.disturbances % 2 == 0 && start.disturbances == disturbances[start.worker];
    };
    if (std::ranges::count_if(own, well) > 1) started_in_vain.insert(task.number());
    if (work.kind == Work::kThrowsOnA && worker == "a") throw std::runtime_error("no mount");
    if (work.kind == Work::kHangs) task.Sleep(absl::Hours(1000));
    if (work.kind == Work::kSlowAtFirst && own.size() == 1) work.millis = 1'000'000;
    for (uint64_t left = work.millis; left > 0; left -= std::min<uint64_t>(left, 100)) {
      if (task.stopped()) return ++stopped_runs;
      task.Sleep(absl::Milliseconds(std::min<uint64_t>(left, 100)));
    }
    if (work.kind == Work::kThrows) throw std::runtime_error("no luck");
    return ResultOf(task.number());
  }
};

// Causes one fault, and ends it.
inline void Disturb(Grid& grid, std::mt19937_64& random) {
  sim::Cluster& cluster = *grid.cluster;
  const std::string node = cluster.names()[random() % 3];
  const std::string other = node == "a" ? "b" : "a";
  const auto kind = random() % 7;
  // Faults 5 and 6 only break connections, so the node stays a member of the cluster.
  const bool member = kind >= 5;
  grid.disturbances[node] += !member;
  if (kind == 0) cluster.Kill(node, SimDiskAfter::kKeep);
  if (kind == 1) cluster.PowerOff(node, SimDiskAfter::kKeep);
  if (kind == 2) cluster.Pause(node);
  if (kind == 3) cluster.Isolate(node);
  if (kind == 4) cluster.Partition(node, other), ++grid.disturbances[other];
  if (kind == 5) grid.world().ResetConnections(node, other);
  if (kind == 6) grid.world().ForgetConnections("driver", node);
  cluster.Run(absl::Milliseconds(random() % 4000));
  if (kind <= 1) cluster.Restart(node);
  if (kind == 2) cluster.Resume(node);
  cluster.Heal();
  ASSERT_TRUE(cluster.AwaitStable(absl::Minutes(2))) << cluster.Describe();
  grid.disturbances[node] += !member;
  if (kind == 4) ++grid.disturbances[other];
}

}  // namespace troupe::bag_test
