// Volunteer: runs tasks from outside a simulated cluster. Volunteers may vanish or lie.
#include "troupe/compute/volunteer.h"

#include "bag_grid.h"
#include "seeds.h"

namespace troupe::bag_test {
namespace {

TEST(VolunteerSim, VolunteersConfirmResultsAlthoughSomeVanishAndSomeLie) {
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

TEST(VolunteerSim, AVolunteerReadsAndStoresBlobs) {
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
  ProcessIdentity process() const override { return {}; }
  std::optional<kj::Promise<void>> WatchExit(const ProcessIdentity&) override { return {}; }
  kj::Promise<void> Offload(kj::Function<void()>) override { KJ_UNREACHABLE; }

  Machine& real_;
  const absl::Time until_;
};

TEST(VolunteerSim, AWorkerGoesOnAfterItCouldNotStartThreads) {
  Grid grid(1);
  Machine& real = grid.world().AddMachine("ann");
  ThreadlessMachine machine(real, real.control().clock().Now() + absl::Seconds(5));
  const Volunteer ann(machine, {.nodes = {grid.cluster->AddressOf("a")}, .name = "ann"},
                      grid.program.task_functions());
  grid.Fill({.workers = Workers::kVolunteers}, std::vector<Work>(5));
  grid.cluster->Await(grid.bag->Results(0, 5), absl::Seconds(7));
  EXPECT_THAT(machine.failed_starts, testing::AllOf(testing::Gt(1), testing::Lt(20)));
}

// The volunteer (a worker outside the cluster) has only the permissions that docs/security.md gives
// to volunteers. bags_test.sh tests the same permissions with certificates.
TEST(VolunteerSim, AVolunteerWithFewPermissionsHandsItsTaskToAnIdleNodeAtOnce) {
  Grid grid(1, {"a", "b", "c"}, R"(
      anonymous = ["Jobs", "RankTeam", "TaskBag"]
      [[principal]]
      name = "ann"
      token = "the-secret-token-of-ann"
      allow = ["Jobs.list", "TaskBag.volunteer"])");
  grid.Fill({.workers = Workers::kAll, .second_copies = false}, std::vector<Work>(7, {3100}));
  ASSERT_TRUE(grid.cluster->RunUntil([&] { return !grid.starts[5].empty(); }));
  grid.cluster->Run(absl::Seconds(1));  // The nodes run six tasks, so she gets the last one.
  grid.AddVolunteer("ann", grid.program.task_functions(), "the-secret-token-of-ann");
  grid.cluster->Run(absl::Milliseconds(2300));
  ASSERT_EQ(grid.starts[6].size(), 1);
  ASSERT_EQ(grid.starts[6][0].worker, "ann");
  grid.cluster->Await(grid.volunteers["ann"]->Leave());
  grid.cluster->Run(absl::Milliseconds(100));
  EXPECT_EQ(grid.starts[6].size(), 2);
  EXPECT_THAT(grid.Collect(7), ElementsAre());
}

TEST(VolunteerSim, AVolunteerKeepsALongTaskUntilItLeaves) {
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

TEST(VolunteerSim, DoesNotWarnWhenABagIsErased) {
  Grid grid(1);
  grid.AddVolunteer("ann", grid.program.task_functions());
  for (int round = 0; round < 3; ++round) {
    grid.Fill({.workers = Workers::kVolunteers, .volunteer_silence = absl::Seconds(1)}, {{}});
    grid.Collect(1);
    grid.cluster->Await(grid.bag->Erase());
    grid.cluster->Run(absl::Seconds(3));
  }
  EXPECT_FALSE(grid.world().log().Contains("a bag gives no tasks"));
}

}  // namespace
}  // namespace troupe::bag_test
