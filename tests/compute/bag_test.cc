// Bag: each task gets one right result in a simulated cluster, whatever dies, crashes or lies.
#include "troupe/compute/bag.h"

#include <random>

#include "../seeds.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "troupe/actors/authorization.h"
#include "troupe/compute/program.h"
#include "troupe/compute/volunteer.h"
#include "troupe/sim/cluster.h"

namespace troupe::bag_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Workers = BagOptions::Workers;

struct Work {
  enum Kind : uint64_t { kPlain, kThrows, kCrashes, kSlowAtFirst, kThrowsOnA };
  uint64_t millis = 0;
  Kind kind = kPlain;
};

uint64_t ResultOf(uint64_t number) { return number * 7 + 1; }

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
      program.registry().Intercept(
          std::make_shared<Authorization>(Permissions::Parse(permissions, "test").value()));
    }
    program.Tasks("work", [this](TaskContext& task, Work work) { return Run(task, work); });
    program.Worker({2, [this] { return std::make_unique<FakeChild>(*this); }});
    cluster.emplace(sim::ClusterOptions{.seed = seed, .nodes = nodes}, program.registry());
    bag.emplace(cluster->AddClient("driver"), "work");
    EXPECT_TRUE(cluster->AwaitStable()) << cluster->Describe();
  }
  ~Grid() { volunteers.clear(); }

  // The tasks run without `isolate`, so that a task can crash its node.
  void Fill(BagOptions options, const std::vector<Work>& work) {
    options.isolate = false;
    cluster->Await(bag->Open(options));
    cluster->Await(bag->Add(0, work));
  }
  // Reads all ends, and checks that each task has one, and that each result is right. Returns the
  // numbers of the failed tasks.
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
  // Rises when a fault begins or ends that may cost the node its membership. Odd during the fault.
  std::map<std::string, uint64_t> disturbances;
  std::set<uint64_t> started_in_vain;  // Tasks that started again although their worker was well.
  std::vector<std::string> crashed;    // The nodes that tasks have killed.
  std::set<std::string> childless;     // The nodes that cannot start child processes.
  int failed_starts = 0;
  std::shared_ptr<int> children = std::make_shared<int>();  // Each child has a copy.
  int child_runs = 0;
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
      ++grid.child_runs;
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
    if (work.kind == Work::kSlowAtFirst && own.size() == 1) work.millis = 1'000'000;
    for (uint64_t left = work.millis; left > 0; left -= std::min<uint64_t>(left, 100)) {
      if (task.stopped()) return ++stopped_runs;
      task.Sleep(absl::Milliseconds(std::min<uint64_t>(left, 100)));
    }
    if (work.kind == Work::kThrows) throw std::runtime_error("no luck");
    if (work.kind == Work::kCrashes) {
      crashed.push_back(worker);
      world().After(absl::ZeroDuration(), [this, worker] { cluster->Kill(worker); });
      task.Sleep(absl::Hours(1));
    }
    return ResultOf(task.number());
  }
};

TEST(BagSim, MayBeDrivenTwice) {
  Grid grid(1);
  const std::vector<Work> work(5000);
  for (int round = 0; round < 2; ++round) {
    grid.cluster->Await(grid.bag->Open({.isolate = false}));
    const auto results = grid.cluster->Await(grid.bag->Map<uint64_t>(work));
    ASSERT_EQ(results.size(), work.size());
    for (uint64_t i = 0; i < work.size(); ++i) {
      ASSERT_EQ(results[i], ResultOf(i));
      ASSERT_EQ(grid.starts[i].size(), 1);
    }
  }
  EXPECT_EQ(grid.child_runs, 0);
}

TEST(BagSim, AnswersPromptlyAlsoAfterAPause) {
  Grid grid(1);
  grid.cluster->Await(grid.bag->Open());
  for (uint64_t i = 0; i < 6; ++i) {
    const absl::Time start = grid.Now();
    grid.cluster->Await(grid.bag->Map<uint64_t>(std::vector<Work>{{3}}, i));
    EXPECT_LT(grid.Now() - start, absl::Milliseconds(40)) << i;
    grid.cluster->Run(absl::Milliseconds(1700) * i);
  }
}

TEST(BagSim, SpreadsLongTasksEvenlyAlsoAfterShortOnes) {
  Grid grid(1);
  std::vector<Work> work(3000);
  work.resize(3024, {10'000});
  const absl::Time start = grid.Now();
  grid.Fill({.second_copies = false}, work);
  EXPECT_THAT(grid.Collect(work.size()), ElementsAre());
  EXPECT_LT(grid.Now() - start, absl::Seconds(42));  // Four rounds on six threads.
}

TEST(BagSim, SharesTheThreadsAmongBags) {
  Grid grid(1);
  grid.Fill({}, std::vector<Work>(600, {1000}));
  const Bag other(grid.cluster->client("driver"), "other");
  grid.cluster->Await(other.Open({.function = "work"}));
  grid.cluster->Await(other.Map<uint64_t>(std::vector<Work>(12, {1000})), absl::Seconds(7));
}

TEST(BagSim, SaysWhatIsWrong) {
  Grid grid(1);
  const Bag& bag = *grid.bag;
  EXPECT_ANY_THROW(grid.program.Tasks("work", [](int n) { return n; }));
  EXPECT_THAT(grid.ErrorOf(bag.Next(0)), HasSubstr("bag \"work\": the bag is not open"));
  EXPECT_THAT(grid.ErrorOf(bag.Open({.votes = 9})), HasSubstr("votes must be 1 to 7, got 9"));
  grid.Fill({.tries = 3}, {{}, {1, Work::kThrows}});
  EXPECT_THAT(grid.ErrorOf(bag.Open()), HasSubstr("exists with other options"));
  EXPECT_THAT(grid.ErrorOf(bag.Results(0, 2)), HasSubstr("task 1 failed after 3 tries on"));
  EXPECT_EQ(grid.cluster->Await(bag.Failed()).at(0).error, "no luck");
  EXPECT_THAT(grid.ErrorOf(bag.Map<uint64_t>(std::vector<char>{1}, 2)), HasSubstr("not fit its"));
  grid.cluster->Await(bag.Erase());
  grid.Fill({.function = "wrok"}, {{}});
  EXPECT_THAT(grid.ErrorOf(bag.Results(0, 1)), HasSubstr("no task function \"wrok\""));
}

TEST(BagSim, StopsAStragglerWhoseCopyHasFinishedAndTheTasksOfAnErasedBag) {
  Grid grid(1);
  std::vector<Work> work(30, {500});
  work[3].kind = Work::kSlowAtFirst;
  grid.Fill({}, work);
  grid.cluster->Await(grid.bag->Results(0, 30), absl::Seconds(5));
  grid.cluster->Run(absl::Milliseconds(300));
  EXPECT_EQ(grid.stopped_runs, 1);
  grid.cluster->Await(grid.bag->Add(30, std::vector<Work>(9, {60'000})));
  grid.cluster->Run(absl::Milliseconds(300));
  grid.cluster->Await(grid.bag->Erase());
  grid.cluster->Run(absl::Milliseconds(300));
  EXPECT_EQ(grid.stopped_runs, 7);
}

TEST(BagSim, BlamesNobodyWhenANodeLeaves) {
  Grid grid(1, {"a", "b", "c", "d"});
  grid.Fill({}, std::vector<Work>(40, {2000}));
  grid.cluster->Run(absl::Seconds(3));
  grid.cluster->Leave("b");
  EXPECT_THAT(grid.Collect(40), ElementsAre());
  EXPECT_EQ(grid.child_runs, 0);
}

TEST(BagSim, TasksThatCrashKillOneNodeAndFailAlone) {
  for (const uint64_t seed : SeedsOr(1, 6)) {
    SCOPED_TRACE(seed);
    Grid grid(seed);
    // With odd seeds, the tasks come in batches.
    std::vector<Work> work(seed % 2 == 1 ? 3000 : 60, {seed % 2 == 1 ? 4u : 300u});
    const uint64_t first = 10 + seed % 20, last = work.size() - 1;
    work[first].kind = work[last].kind = Work::kCrashes;
    grid.Fill({}, work);
    EXPECT_THAT(grid.Collect(work.size()), ElementsAre(first, last));
    EXPECT_EQ(grid.crashed.size(), 1);
  }
}

TEST(BagSim, TheCopyOfASlowTaskThatCrashesKillsNoNode) {
  Grid grid(1);
  grid.Fill({}, {{10}, {10}, {5000, Work::kCrashes}});
  EXPECT_THAT(grid.Collect(3), ElementsAre(2));
  grid.cluster->Run(absl::Seconds(10));
  EXPECT_LE(grid.crashed.size(), 1);
}

TEST(BagSim, OneNodeThatAlwaysThrowsFailsNoTask) {
  Grid grid(1);
  grid.Fill({.tries = 2}, std::vector<Work>(40, {1500, Work::kThrowsOnA}));
  EXPECT_THAT(grid.Collect(40), ElementsAre());
}

TEST(BagSim, ANodeWithoutChildProcessesFailsNoTaskAndDoesNotSpin) {
  Grid grid(1);
  grid.childless = {"a"};
  grid.cluster->Await(grid.bag->Open());
  grid.cluster->Await(grid.bag->Add(0, std::vector<Work>(240, {1000})));  // For one minute.
  EXPECT_THAT(grid.Collect(240), ElementsAre());
  EXPECT_THAT(grid.failed_starts, testing::AllOf(testing::Gt(4), testing::Lt(30)));
}

TEST(BagSim, TasksFailIfNoNodeCanStartAChildProcessForLong) {
  Grid grid(1);
  grid.childless = {"a", "b", "c"};
  grid.cluster->Await(grid.bag->Open());
  grid.cluster->Await(grid.bag->Add(0, std::vector<Work>(1)));
  grid.cluster->Run(absl::Seconds(20));
  grid.childless.clear();
  EXPECT_THAT(grid.Collect(1), ElementsAre());
  grid.childless = {"a", "b", "c"};
  grid.cluster->Await(grid.bag->Add(1, std::vector<Work>(1)));
  EXPECT_EQ(grid.Next(1).at(0).error, "no child process for the task: no memory");
}

TEST(BagSim, EndsIdleChildProcesses) {
  Grid grid(1);
  grid.cluster->Await(grid.bag->Open());
  for (const uint64_t first : {0, 12}) {
    grid.cluster->Await(grid.bag->Map<uint64_t>(std::vector<Work>(12, {500}), first));
    grid.cluster->Run(absl::Seconds(50));
    EXPECT_EQ(grid.children.use_count() - 1, 6);
    grid.cluster->Run(absl::Seconds(11));
    EXPECT_EQ(grid.children.use_count() - 1, 0);
  }
}

// Erase() and Add() both tell the list of jobs. If the first call overtook the second one, the
// nodes would never hear of the new bag.
TEST(BagSim, RunsABagThatIsOpenedAgainAtOnceAlsoIfANodeDies) {
  for (const uint64_t seed : SeedsOr(1, 3)) {
    SCOPED_TRACE(seed);
    Grid grid(seed);
    for (const std::string node : {"a", "b", "c"}) {
      grid.Fill({}, {{60'000}});
      grid.world().After(absl::Microseconds(seed * 700 % 5000),
                         [&grid, node] { grid.cluster->PowerOff(node, SimDiskAfter::kKeep); });
      for (int i = 0; i < 3; ++i) {
        grid.cluster->Await(grid.bag->Erase());
        grid.Fill({}, std::vector<Work>(5));
      }
      EXPECT_THAT(grid.Collect(5), ElementsAre());
      grid.cluster->Await(grid.bag->Erase());
      grid.cluster->Run(absl::Milliseconds(10));
      grid.cluster->Restart(node);
      ASSERT_TRUE(grid.cluster->AwaitStable(absl::Minutes(2)));
    }
  }
}

// Causes one fault, and ends it.
void Disturb(Grid& grid, std::mt19937_64& random) {
  sim::Cluster& cluster = *grid.cluster;
  const std::string node = cluster.names()[random() % 3];
  const std::string other = node == "a" ? "b" : "a";
  const auto kind = random() % 7;
  // After the last two kinds of faults, the node stays a member.
  const bool member = kind >= 5;
  grid.disturbances[node] += !member;
  if (kind == 0) cluster.Kill(node, SimDiskAfter::kKeep);
  if (kind == 1) cluster.PowerOff(node, SimDiskAfter::kKeep);
  if (kind == 2) cluster.Pause(node);
  if (kind == 3) cluster.Isolate(node);
  if (kind == 4) cluster.Cut(node, other), ++grid.disturbances[other];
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

TEST(BagSim, EachTaskGetsOneRightResultUnderFaults) {
  for (const uint64_t seed : SeedsOr(1, 6)) {
    SCOPED_TRACE(seed);
    Grid grid(seed);
    std::mt19937_64 random(seed);
    std::vector<Work> work(2000);
    for (Work& one : work) one.millis = random() % 80 == 0 ? random() % 9000 : random() % 10;
    const bool copies = seed % 3 == 0;
    grid.Fill({.second_copies = copies}, work);
    for (int i = 0; i < 6; ++i) {
      grid.cluster->Run(absl::Milliseconds(random() % 1000));
      ASSERT_NO_FATAL_FAILURE(Disturb(grid, random));
    }
    EXPECT_THAT(grid.Collect(work.size()), ElementsAre());
    EXPECT_EQ(grid.cluster->Await(grid.bag->Status()).running, 0);
    if (!copies) {
      EXPECT_THAT(grid.started_in_vain, ElementsAre());
    }
  }
}

TEST(BagSim, VolunteersConfirmResultsAlthoughSomeVanishAndSomeLie) {
  for (const uint64_t seed : SeedsOr(1, 3)) {
    SCOPED_TRACE(seed);
    Grid grid(seed);
    std::mt19937_64 random(seed);
    const TaskFunctions& honest = grid.program.task_functions();
    for (const char* name : {"v0", "v1", "v2", "v3", "v4", "v5"}) grid.AddVolunteer(name, honest);
    grid.AddVolunteer("liar1", {{"work", AsTaskFunction([](Work) { return uint64_t{2}; })}});
    grid.AddVolunteer("liar2", {{"work", AsTaskFunction([](Work) -> int { throw 1; })}});
    grid.AddVolunteer("other", {});
    grid.Fill({.workers = seed % 2 == 1 ? Workers::kVolunteers : Workers::kAll,
               .votes = 2,
               .volunteer_silence = absl::Seconds(3)},
              std::vector<Work>(400, {150}));
    for (int i = 0; i < 3; ++i) {
      const std::string flaky = "v" + std::to_string(random() % 6);
      grid.cluster->Run(absl::Milliseconds(random() % 2000));
      grid.world().PowerOff(flaky, SimDiskAfter::kErase);
      ASSERT_NO_FATAL_FAILURE(Disturb(grid, random));
      grid.AddVolunteer(flaky, honest);
    }
    EXPECT_THAT(grid.Collect(400), ElementsAre());
    EXPECT_THAT(grid.cluster->Await(grid.bag->Status()).set_aside, ElementsAre("liar1", "liar2"));
  }
}

TEST(BagSim, AVolunteerReadsAndStoresBlobs) {
  Grid grid(1);
  const auto twice = [](TaskContext& task, Blob blob) {
    const std::string text(task.Wait(task.blobs().Get(blob)).text());
    return task.Wait(task.blobs().Put(text + text));
  };
  grid.AddVolunteer("ann", {{"work", AsTaskFunction(twice)}});
  const Blobs blobs(grid.cluster->client("driver"));
  const std::vector<Blob> inputs = {grid.cluster->Await(blobs.Put(std::string("ab")))};
  grid.cluster->Await(grid.bag->Open({.workers = Workers::kVolunteers}));
  const Blob result = grid.cluster->Await(grid.bag->Map<Blob>(inputs)).at(0);
  EXPECT_EQ(grid.cluster->Await(blobs.Get(result)).text(), "abab");
}

// A machine on which threads start only after some time.
class ThreadlessMachine final : public Machine {
 public:
  ThreadlessMachine(Machine& real, absl::Time until) : real_(real), until_(until) {}
  kj::Own<ThreadHandle> StartThread(ThreadOptions options, ThreadBody body) override {
    if (control().clock().Now() >= until_) return real_.StartThread(options, kj::mv(body));
    ++failed_starts;
    throw std::runtime_error("too many threads");
  }
  int failed_starts = 0;

 private:
  using MakeWorker = kj::Function<kj::Own<WorkerBody>(size_t, Host&)>;
  Host& control() override { return real_.control(); }
  kj::Promise<void> StartWorkers(size_t, MakeWorker) override { KJ_UNREACHABLE; }
  void StopWorkers() override {}
  size_t worker_count() const override { return 0; }
  Host& worker(size_t) override { KJ_UNREACHABLE; }
  DataDirectory* data_directory() override { return nullptr; }
  RecordStore* record_store() override { return nullptr; }
  std::shared_ptr<BlobFiles> OpenBlobFiles() override { return nullptr; }
  ProcessIdentity process() const override { return {}; }
  std::optional<kj::Promise<void>> WatchExit(const ProcessIdentity&) override { return {}; }
  kj::Promise<void> Offload(kj::Function<void()>) override { KJ_UNREACHABLE; }

  Machine& real_;
  const absl::Time until_;
};

TEST(BagSim, AWorkerGoesOnAfterItCouldNotStartThreads) {
  Grid grid(1);
  Machine& real = grid.world().AddMachine("ann");
  ThreadlessMachine machine(real, real.control().clock().Now() + absl::Seconds(5));
  const Volunteer ann(machine, {.nodes = {grid.cluster->AddressOf("a")}, .name = "ann"},
                      grid.program.task_functions());
  grid.Fill({.workers = Workers::kVolunteers}, std::vector<Work>(5));
  grid.cluster->Await(grid.bag->Results(0, 5), absl::Seconds(7));
  EXPECT_THAT(machine.failed_starts, testing::AllOf(testing::Gt(1), testing::Lt(20)));
}

// The permissions are those of docs/security.md. bags_test.sh tries them with certificates.
TEST(BagSim, AVolunteerWithFewPermissionsHandsItsTaskToAnIdleNodeAtOnce) {
  Grid grid(1, {"a", "b", "c"}, R"(
      anonymous = ["Jobs", "RankTeam", "TaskBag"]
      [[principal]]
      name = "ann"
      token = "the-secret-token-of-ann"
      allow = ["Jobs.list", "TaskBag.volunteer"])");
  grid.AddVolunteer("ann", grid.program.task_functions(), "the-secret-token-of-ann");
  grid.Fill({.workers = Workers::kAll, .second_copies = false}, std::vector<Work>(7, {3100}));
  grid.cluster->Run(absl::Milliseconds(3300));
  ASSERT_EQ(grid.starts[6].size(), 1);
  ASSERT_EQ(grid.starts[6][0].worker, "ann");
  grid.cluster->Await(grid.volunteers["ann"]->Leave());
  grid.cluster->Run(absl::Milliseconds(100));
  EXPECT_EQ(grid.starts[6].size(), 2);
  EXPECT_THAT(grid.Collect(7), ElementsAre());
}

TEST(BagSim, AVolunteerKeepsALongTaskUntilItLeaves) {
  Grid grid(1);
  grid.AddVolunteer("ann", grid.program.task_functions());
  grid.Fill({.workers = Workers::kVolunteers, .volunteer_silence = absl::Seconds(5)}, {{30'000}});
  grid.cluster->Run(absl::Seconds(2));
  grid.AddVolunteer("bob", grid.program.task_functions());
  grid.cluster->Run(absl::Seconds(20));
  EXPECT_EQ(grid.starts[0].size(), 1);
  grid.cluster->Await(grid.volunteers["ann"]->Leave());
  grid.cluster->Run(absl::Seconds(2));
  EXPECT_EQ(grid.starts[0].size(), 2);
  EXPECT_THAT(grid.Next(0).at(0).workers, ElementsAre("bob"));
}

}  // namespace
}  // namespace troupe::bag_test
