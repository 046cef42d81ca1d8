// Tests of teams (groups of parallel ranks, as in MPI) under faults. The ranks must restart from
// their last checkpoint, and their results must be bit for bit the same as without a fault.
#include <gmock/gmock.h>

#include <cmath>

#include "absl/strings/str_format.h"
#include "seeds.h"
#include "team_world.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/interceptor.h"
#include "troupe/compute/teams/team_codec.h"
#include "troupe/membership/service/operator_call.h"

namespace troupe::team_faults_test {

using ::testing::HasSubstr;

// Records what the ranks have done. A run lasts from one start or restart of the team to the next.
// Simulate() fills in the records and checks them.
struct Witness {
  std::map<int, int> working;                  // For each run, the ranks that have made a step.
  std::map<int, uint64_t> restored;            // For each run, the step at which it began.
  std::map<uint64_t, std::set<int>> saved_by;  // For each step, the ranks that have saved it.
};

// A computation whose exact result depends on every step.
void Simulate(Rank& me, uint64_t steps, Witness& witness) {
  std::vector<double> cells(40 + me.index(), 1.0 / (me.index() + 3));
  uint64_t step = me.Restore(cells).value_or(0);
  EXPECT_EQ(witness.restored.emplace(me.restarts(), step).first->second, step);
  if (step > 0) {
    EXPECT_EQ(std::ssize(witness.saved_by[step]), me.size()) << "step " << step;
  }
  for (const uint64_t first = step; step < steps; ++step) {
    auto sum = static_cast<double>(step);
    for (double& cell : cells) sum += cell = std::sin(3 * cell + sum);
    cells[0] += sum;
    if (step == first) ++witness.working[me.restarts()];
    me.Sleep(absl::Milliseconds(40));
    if (step % 5 < 4) continue;
    witness.saved_by[step + 1].insert(me.index());
    me.Save(step + 1, cells);
  }
  me.SetResult(absl::StrFormat("%a", cells[0]));
}

struct Simulation {
  explicit Simulation(uint64_t steps, sim::ClusterOptions options = {})
      : world([this, steps](Rank& me) { Simulate(me, steps, witness); }, std::move(options)) {}
  Witness witness;
  TeamWorld world;
};

std::vector<std::string> WithoutFaults(uint64_t steps, int ranks) {
  return Simulation(steps).world.Run({.ranks = ranks}).results;
}

TEST(TeamFaults, AllRanksWorkAgainWithinHalfASecondAfterAKill) {
  const auto expected = WithoutFaults(60, 6);
  for (const char* victim : {"a", "b", "c"}) {
    Simulation run(60);
    run.world.Start({.ranks = 6});
    run.world.cluster.Run(absl::Seconds(1));
    run.world.cluster.Kill(victim);
    EXPECT_TRUE(run.world.cluster.RunUntil([&] { return run.witness.working[1] == 6; },
                                           absl::Milliseconds(500)))
        << victim;
    EXPECT_GE(run.witness.restored[1], 10u);
    const auto end = run.world.Wait();
    EXPECT_EQ(end.results, expected);
    EXPECT_EQ(end.restarts, 1);
  }
}

TEST(TeamFaults, RanksLeaveANodeThatDrainsWithoutRepeatingAStep) {
  std::vector<uint64_t> done;
  TeamWorld world([&](Rank& me) {
    int unused = 0;
    for (uint64_t step = me.Restore(unused).value_or(0); step < 4; me.Save(++step, unused)) {
      me.Sleep(absl::Seconds(5));
      if (me.index() == 0) done.push_back(step);
    }
  });
  world.Start({.ranks = 3});
  world.cluster.Run(absl::Seconds(7));
  world.cluster.Leave("b");
  const TeamStatus end = world.Wait();
  EXPECT_EQ(end.restored_step, 2u);
  EXPECT_THAT(end.restart_reason, HasSubstr("leave node b"));
  EXPECT_THAT(done, ::testing::ElementsAre(0, 1, 2, 3));
}

TEST(TeamFaults, TheDeathOfANodeWithoutRanksRestartsNobody) {
  for (const char* victim : {"b", "c"}) {
    Simulation run(60);
    run.world.Start({.ranks = 2, .nodes = {"a", "a"}});
    run.world.cluster.Run(absl::Seconds(1));
    run.world.cluster.Kill(victim);
    EXPECT_EQ(run.world.Wait().restarts, 0);
  }
}

TEST(TeamFaults, ATeamGoesOnIfAllNodesWithItsRanksDie) {
  const auto expected = WithoutFaults(60, 2);
  Simulation run(60);
  run.world.Start({.ranks = 2, .nodes = {"b", "b"}});
  run.world.cluster.Run(absl::Seconds(1));
  run.world.cluster.PowerOff("b");
  EXPECT_EQ(run.world.Wait().results, expected);
  EXPECT_GE(run.witness.restored[1], 10u);
}

TEST(TeamFaults, OnFiveNodesATeamSurvivesTwoDeathsAtOnce) {
  const auto expected = WithoutFaults(60, 10);
  for (const char* second : {"b", "c", "d", "e"}) {
    Simulation run(60, {.nodes = {"a", "b", "c", "d", "e"}});
    run.world.Start({.ranks = 10});
    run.world.cluster.Run(absl::Seconds(1));
    run.world.cluster.Kill("a");
    run.world.cluster.Kill(second);
    EXPECT_EQ(run.world.Wait().results, expected);
  }
}

// Each rank's checkpoint is stored on two nodes. With 30 ranks on five nodes, killing any two nodes
// destroys both replicas of some rank's checkpoint.
TEST(TeamFaults, ATeamWhoseSavedStepIsLostStartsFromTheBeginningAndSaysSo) {
  const auto expected = WithoutFaults(60, 30);
  Simulation run(60, {.nodes = {"a", "b", "c", "d", "e"}});
  run.world.Start({.ranks = 30, .replicas = 2});
  run.world.cluster.Run(absl::Seconds(1));
  run.world.cluster.Kill("a");
  run.world.cluster.Kill("b");
  run.world.cluster.Run(absl::Seconds(1));
  EXPECT_THAT(run.world.Status().restart_reason, HasSubstr("starts from the beginning"));
  EXPECT_EQ(run.world.Wait().results, expected);
}

// The team's actor is on disk, but its saved steps were only in memory.
TEST(TeamFaults, AfterAPowerFailureOfNodesWithDisksATeamStartsFromTheBeginning) {
  const auto expected = WithoutFaults(60, 6);
  for (const uint64_t seed : {1, 2, 3}) {
    Simulation run(60, {.seed = seed, .on_disk = true});
    sim::Cluster& cluster = run.world.cluster;
    run.world.Start({.ranks = 6});
    cluster.Run(absl::Seconds(1));
    ASSERT_GT(run.world.Status().saved_step, 0u);
    for (const auto& name : cluster.names()) cluster.PowerOff(name, SimDiskAfter::kKeep);
    for (const auto& name : cluster.names()) cluster.Restart(name);
    const TeamStatus end = run.world.Wait();
    EXPECT_EQ(end.results, expected) << seed;
    EXPECT_THAT(end.restart_reason, HasSubstr("starts from the beginning")) << seed;
  }
}

TEST(TeamFaults, AllRanksWorkAgainSoonAfterTwoKillsInQuickSuccession) {
  for (const uint64_t gap_ms : {0, 2, 5, 10, 20, 40, 80, 160}) {
    Simulation run(1000, {.seed = gap_ms + 1, .nodes = {"a", "b", "c", "d", "e"}});
    run.world.Start({.ranks = 10});
    run.world.cluster.Run(absl::Seconds(1));
    run.world.cluster.Kill("b");
    run.world.cluster.Run(absl::Milliseconds(gap_ms));
    run.world.cluster.Kill("a");
    run.world.cluster.Run(absl::Seconds(1));
    const TeamStatus status = run.world.Status();
    EXPECT_EQ(run.witness.working[status.restarts], 10) << gap_ms;
    EXPECT_GT(status.saved_step, status.restored_step) << gap_ms;
  }
}

TEST(TeamFaults, TheLastNodeSaysThatTheTeamCannotGoOn) {
  Simulation run(60);
  run.world.Start({.ranks = 3});
  run.world.cluster.Run(absl::Seconds(1));
  for (const char* node : {"a", "b"}) run.world.cluster.Kill(node);
  run.world.cluster.Run(absl::Seconds(8));
  EXPECT_TRUE(run.world.cluster.world().log().Contains("can neither save nor start again"));
}

TEST(TeamFaults, RanksReturnToAMachineThatHasReturned) {
  const auto expected = WithoutFaults(200, 4);
  Simulation run(200);
  run.world.Start({.ranks = 4, .slots = {{{"c"}, 2}, {{"a", "b"}, 2}}});
  run.world.cluster.Run(absl::Seconds(1));
  run.world.cluster.Kill("c");
  run.world.cluster.Run(absl::Seconds(1));
  run.world.cluster.Restart("c");
  const TeamStatus end = run.world.Wait();
  EXPECT_THAT(end.nodes, ::testing::ElementsAre("c", "c", "a", "b"));
  EXPECT_EQ(end.restarts, 2);
  EXPECT_EQ(end.results, expected);
}

TEST(TeamFaults, AnOldTeamWaitsForTheNodesWithItsSavedStep) {
  TeamWorld world(
      [](Rank& me) {
        int value = 0;
        if (me.Restore(value)) return;
        me.Save(1, value);
        me.Sleep(absl::Hours(1));
      },
      {.nodes = {"a", "b", "c", "d", "e"}});
  world.Start({.ranks = 30, .replicas = 2});
  world.cluster.Run(absl::Seconds(200));
  for (const char* node : {"a", "b"}) world.cluster.Isolate(node);
  world.cluster.Run(absl::Seconds(10));
  EXPECT_THAT(world.Status().warning, HasSubstr("no node has the saved step"));
  world.cluster.Heal();
  EXPECT_EQ(world.Wait().restored_step, 1u);
}

TEST(TeamFaults, NodesThatJoinAgainRunRanksAgain) {
  TeamWorld world([](Rank&) {});
  sim::Cluster& cluster = world.cluster;
  cluster.Isolate("a");
  cluster.Pause("b");
  cluster.Run(absl::Seconds(8));
  cluster.Await(AskNode(ClientAccess(cluster.client("driver")).host(), cluster.AddressOf("c"),
                        "troupe", {OperatorRequest::Kind::kNewGeneration, {}}, absl::Seconds(20)));
  cluster.Heal();
  cluster.Resume("b");
  ASSERT_TRUE(cluster.AwaitStable(absl::Minutes(1)));
  cluster.Run(absl::Seconds(5));
  EXPECT_EQ(world.Run({.ranks = 3}).nodes.size(), 3u);
}

TEST(TeamCost, SavingAStepDoesNotMakeTheNodesReadTheListOfAllJobs) {
  struct ListCounter final : Interceptor {
    void Before(CallInfo& call) override { lists += call.method == "Jobs.list"; }
    int lists = 0;
  };
  const auto counter = std::make_shared<ListCounter>();
  Program program;
  program.registry().Intercept(counter);
  program.Team("work", [](Rank& me) {
    for (int step = 1; step <= 100; ++step) me.Save(step, step);
  });
  sim::Cluster cluster({}, program.registry());
  Team team(cluster.AddClient("driver"), "crew");
  ASSERT_TRUE(cluster.AwaitStable());
  counter->lists = 0;
  cluster.Await(team.Start({.ranks = 3}));
  EXPECT_GE(cluster.Await(team.Wait(), absl::Seconds(3)).saved_step, 99u);
  EXPECT_LT(counter->lists, 30);
}

TEST(TeamFaults, ARankThatCatchesEverythingStillEnds) {
  int running = 0;
  TeamWorld world([&](Rank& me) {
    ++running;
    KJ_DEFER(--running);
    try {
      me.Sleep(absl::Hours(1));
    } catch (...) {
    }
    me.Save(1, running);
    ADD_FAILURE() << "the rank goes on";
  });
  world.Start({.ranks = 3});
  ASSERT_TRUE(world.cluster.RunUntil([&] { return running == 3; }));
  world.cluster.Await(world.team.Cancel());
  EXPECT_TRUE(world.cluster.RunUntil([&] { return running == 0; }, absl::Milliseconds(100)));
}

TEST(TeamFaults, ATeamThatNeverGetsOnFailsAndSaysWhy) {
  TeamWorld world([](Rank&) { Throw(Overloaded("the licence server is busy")); });
  const auto error = world.ErrorOf({.restarts_max = 3});
  EXPECT_THAT(error, HasSubstr("the ranks have started again 3 times without saving a step"));
  EXPECT_THAT(error, HasSubstr("the licence server is busy"));
}

TEST(TeamFaults, ALostShardOrBlobFailsTheTeamAtOnce) {
  const std::pair<RankFunction, std::string> cases[] = {
      {[](Rank&) {
         Throw(Overloaded("StateLost: no replica of shard 7 is left", ErrorCode::kStateLost));
       },
       "StateLost"},
      {[](Rank& me) {
         me.Wait(me.blobs().Get(Blob{{7, 8}, 3}));
       },
       "are lost"}};
  for (const auto& [function, words] : cases) {
    const auto error = TeamWorld(function).ErrorOf({.ranks = 1});
    EXPECT_THAT(error, HasSubstr(words));
    EXPECT_THAT(error, ::testing::Not(HasSubstr("started again")));
  }
}

TEST(TeamFaults, NewsOfAnEarlierEpochChangeNothing) {
  auto team = *TeamState::Start({1, 2}, {.ranks = 2}, {1, {{"a", 1, ""}, {"b", 2, ""}}}, {});
  NodeNews old{{1, 2}, 0, "", {}, "", {{0, {5, {}}}}, {{0, "old"}}};
  EXPECT_FALSE(team.Apply(old, {}));
  EXPECT_TRUE(team.Apply({{1, 2}, 0, "b is gone", {2, {{"a", 1, ""}}}, "", {}, {}}, {}));
  EXPECT_EQ(team.Status().nodes, (std::vector<std::string>{"a", "a"}));
  old.failure = "old";
  EXPECT_FALSE(team.Apply(old, {}));
  EXPECT_FALSE(team.Apply({{1, 2}, 1, "", {}, "", {{1, {5, {}}}}, {{1, "new"}}}, {}));
  EXPECT_TRUE(team.running());
  EXPECT_EQ(team.saved_step(), std::nullopt);
}

// Causes one fault, ends it, and waits until the cluster has replaced lost replicas. The wait is
// needed because a checkpoint has only two replicas, and so survives only one loss at a time.
void Strike(sim::Cluster& cluster, Random& random) {
  const auto names = cluster.names();
  const std::string node = names[random.Below(names.size())];
  const std::string other = node == names[0] ? names[1] : names[0];
  const uint64_t kind = random.Below(8);
  if (kind == 0) cluster.Kill(node);
  if (kind == 1) cluster.PowerOff(node);
  if (kind == 2) cluster.Pause(node);
  if (kind == 3) cluster.Isolate(node);
  if (kind == 4) cluster.Partition(node, other);
  if (kind == 5) cluster.world().ResetConnections(node, other);
  if (kind == 6) cluster.world().ForgetConnections(node, other);
  if (kind == 7) cluster.Leave(node);
  cluster.Run(absl::Seconds(5) * random.Unit() * random.Unit());
  if (kind == 7) cluster.RunUntil([&] { return !cluster.has(node); });
  cluster.Heal();
  if (cluster.paused(node)) cluster.Resume(node);
  if (!cluster.has(node)) cluster.Restart(node);
  EXPECT_TRUE(cluster.AwaitStable(absl::Minutes(1))) << cluster.Describe();
  cluster.Run(absl::Milliseconds(300) + absl::Seconds(1) * random.Unit());
}

// Runs a team through six random faults, and checks that the results equal those without faults.
// Adds the team's restarts to `restarts`. Returns a hash of the simulation's events.
uint64_t Storm(uint64_t seed, int& restarts) {
  constexpr uint64_t kSteps = 300;
  Random random(seed);
  const int ranks = 1 + static_cast<int>(random.Below(8));
  const auto expected = WithoutFaults(kSteps, ranks);
  sim::ClusterOptions options{.seed = seed};
  if (random.Chance(0.5)) options.nodes = {"a", "b", "c", "d", "e"};
  Simulation run(kSteps, options);
  run.world.Start({.ranks = ranks});
  run.world.cluster.Run(absl::Seconds(1) * random.Unit());
  for (int fault = 0; fault < 6; ++fault) Strike(run.world.cluster, random);
  const auto end = run.world.Wait();
  EXPECT_EQ(end.results, expected);
  restarts += end.restarts;
  return run.world.cluster.world().trace_hash();
}

TEST(TeamStorm, EndsWithTheBitsOfARunWithoutFaults) {
  int restarts = 0;
  for (uint64_t seed : SeedsOr(1, 8)) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { Storm(seed, restarts); })) {
      ADD_FAILURE() << Words(*e);
    }
  }
  std::cout << "restarts: " << restarts << "\n";
}

TEST(TeamStorm, TheSameSeedGivesTheSameRun) {
  int restarts = 0;
  EXPECT_EQ(Storm(3, restarts), Storm(3, restarts));
}

}  // namespace troupe::team_faults_test
