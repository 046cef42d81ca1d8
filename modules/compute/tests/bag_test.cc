// Tests of Bag, a set of tasks that workers run, in a simulated cluster. Each task must get exactly
// one correct result, even if nodes die or tasks crash.
#include "troupe/compute/bag.h"

#include "bag_grid.h"
#include "seeds.h"

namespace troupe::bag_test {
namespace {

TEST(BagSim, MayBeDrivenTwice) {
  Grid grid(1);
  const std::vector<Work> work(5000);
  for (int round = 0; round < 2; ++round) {
    grid.cluster->Await(grid.bag->Open());
    const auto results = grid.cluster->Await(grid.bag->Map<uint64_t>(work));
    ASSERT_EQ(results.size(), work.size());
    for (uint64_t i = 0; i < work.size(); ++i) {
      ASSERT_EQ(results[i], ResultOf(i));
      ASSERT_EQ(grid.starts[i].size(), 1);
    }
  }
}

TEST(BagSim, AsksAgainForResultsWhoseLargeAnswerAFailoverHasLost) {
  for (const char* node : {"a", "b", "c"}) {  // One of them has the bag's actor.
    Grid grid(1);
    grid.Fill({}, std::vector<Work>(2048));
    ASSERT_THAT(grid.Collect(2048), ElementsAre());
    grid.world().PartitionOneWay(node, "driver");
    auto ends = grid.bag->Next(0).AsPromise().eagerlyEvaluate(nullptr);
    grid.cluster->Run(absl::Milliseconds(50));
    grid.cluster->Kill(node);
    EXPECT_EQ(grid.cluster->Await(kj::mv(ends)).size(), 2048u) << node;
  }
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

TEST(BagSim, TasksThatHangFailAtTheirTimeLimit) {
  for (const Workers workers : {Workers::kNodes, Workers::kVolunteers}) {
    Grid grid(1);
    grid.AddVolunteer("ann", grid.program.task_functions());
    std::vector<Work> work(7, {0, Work::kHangs});
    work.resize(20, {1900});
    grid.Fill({.workers = workers, .tries = 2, .time_limit = absl::Seconds(2)}, work);
    EXPECT_THAT(grid.Collect(20), ElementsAre(0, 1, 2, 3, 4, 5, 6));
    EXPECT_THAT(grid.ErrorOf(grid.bag->Results(0, 1)),
                testing::ContainsRegex("2 tries .*: it ran longer than its time limit of 2s"));
  }
}

TEST(BagSim, CancelsRunningAndWaitingTasks) {
  Grid grid(1);
  std::vector<Work> work(1500, {0, Work::kHangs});
  work[0] = work[100] = work[1499] = {};
  grid.Fill({}, work);
  grid.cluster->Run(absl::Seconds(1));
  grid.cluster->Await(grid.bag->Cancel(101, 1398));
  grid.cluster->Await(grid.bag->Cancel(0, 100));
  grid.cluster->Await(grid.bag->Cancel(1500, UINT64_MAX));
  EXPECT_EQ(grid.Collect(1500).size(), 1497);
  EXPECT_EQ(grid.starts.size(), 3 + 6);
  EXPECT_THAT(grid.ErrorOf(grid.bag->Results(0, 2)), HasSubstr("task 1 was cancelled"));
}

TEST(BagSim, TasksThatHangWithoutALimitStopNoOtherBag) {
  Grid grid(1);
  grid.Fill({}, std::vector<Work>(20, {0, Work::kHangs}));
  grid.cluster->Run(absl::Seconds(1));
  const Bag other(grid.cluster->client("driver"), "other");
  grid.cluster->Await(other.Open({.function = "work"}));
  grid.cluster->Await(other.Map<uint64_t>(std::vector<Work>(900, {5})), absl::Seconds(15));
  EXPECT_EQ(grid.cluster->Await(grid.bag->Status()).running, 6);
}

TEST(BagSim, FailsNoTaskWhenANodeLeaves) {
  Grid grid(1, {"a", "b", "c", "d"});
  grid.Fill({}, std::vector<Work>(40, {2000}));
  grid.cluster->Run(absl::Seconds(3));
  grid.cluster->Leave("b");
  EXPECT_THAT(grid.Collect(40), ElementsAre());
}

TEST(BagSim, TasksThatCrashFailAlone) {
  for (const uint64_t seed : SeedsOr(1, 6)) {
    SCOPED_TRACE(seed);
    Grid grid(seed);
    // Odd seeds use many short tasks, so that workers get the tasks in batches.
    std::vector<Work> work(seed % 2 == 1 ? 3000 : 60, {seed % 2 == 1 ? 4u : 300u});
    const uint64_t first = 10 + seed % 20, last = work.size() - 1;
    work[first].kind = work[last].kind = Work::kCrashes;
    grid.Fill({}, work);
    EXPECT_THAT(grid.Collect(work.size()), ElementsAre(first, last));
  }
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

// Nodes find bags of tasks through a list of jobs. Erasing a bag removes it from the list, and
// refilling the bag adds it again. These two updates must apply in order, even if a node dies.
// Otherwise the new bag would be missing from the list, and never run.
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

}  // namespace
}  // namespace troupe::bag_test
