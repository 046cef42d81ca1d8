// TeamOptions::save_dir: simulated clusters, one after the other, with one real directory.
#include <gmock/gmock.h>
#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>

#include "team_world.h"
#include "troupe/compute/shared_dirs.h"

namespace troupe::team_save_dir_test {

namespace fs = std::filesystem;
using ::testing::HasSubstr;

// Saves a step each second.
void Count(Rank& me) {
  std::vector<uint64_t> sums(1, me.index());
  for (uint64_t step = me.Restore(sums).value_or(0) + 1; step <= 6; ++step) {
    me.Sleep(absl::Seconds(1));
    sums[0] += step;
    me.Save(step, sums);
  }
  EXPECT_EQ(sums[0], me.index() + 21u);
}

struct TeamSaveDir : testing::Test {
  TeamSaveDir() { SetSharedDirs({{dir}}); }
  ~TeamSaveDir() override {
    fs::remove_all(dir);
    SetSharedDirs({});
  }
  void RunToStep(int step, TeamWorld& world) {
    world.Start(options);
    world.cluster.Run(absl::Seconds(step + 0.7));
  }
  void LoseAllNodesAfterStep(int step) {
    TeamWorld world(Count);
    RunToStep(step, world);
  }
  fs::path Find(const std::string& prefix) {
    for (const auto& entry : fs::directory_iterator(dir)) {
      if (entry.path().filename().string().starts_with(prefix)) return entry;
    }
    return {};
  }

  const std::string dir = absl::StrCat(testing::TempDir(), "/save_dir", ::getpid());
  TeamOptions options{.ranks = 3, .save_dir = dir, .resume = true};
};

TEST_F(TeamSaveDir, TheNextRunGoesOnAndLeavesNothingWhenItFinishes) {
  LoseAllNodesAfterStep(4);
  EXPECT_TRUE(Find("step-1.").empty());
  const TeamStatus end = TeamWorld(Count).Run(options);
  EXPECT_EQ(end.restored_step, 4u);
  EXPECT_EQ(end.restarts, 0);
  EXPECT_EQ(end.warning, "");
  EXPECT_TRUE(fs::is_empty(dir));
}

TEST_F(TeamSaveDir, ATeamThatIsStoppedLeavesItsNextStep) {
  {
    TeamWorld world(Count);
    RunToStep(2, world);
    world.cluster.Await(world.team.StopAfterNextStep());
    world.cluster.Run(absl::Seconds(3));
    EXPECT_EQ(world.Status().error, "it was stopped after step 3");
  }
  EXPECT_EQ(TeamWorld(Count).Run(options).restored_step, 3u);
}

TEST_F(TeamSaveDir, ADamagedStepGivesWayToTheOneBefore) {
  LoseAllNodesAfterStep(4);
  fs::rename(Find("step-4.") / "rank-1", Find("step-3.") / "rank-1");
  const TeamStatus end = TeamWorld(Count).Run(options);
  EXPECT_EQ(end.restored_step, 2u);
  EXPECT_THAT(end.restart_reason, HasSubstr("step 3 of rank 1 is damaged; step 4 is incomplete"));
}

TEST_F(TeamSaveDir, RefusesTheStepsOfAnotherRunAndADirectoryThatIsNotShared) {
  LoseAllNodesAfterStep(1);
  TeamWorld world(Count);
  EXPECT_THAT(world.ErrorOf({.ranks = 2, .save_dir = dir}), HasSubstr("with 3 ranks, not 2"));
  EXPECT_THAT(world.ErrorOf({.ranks = 3, .arguments = {"x"}, .save_dir = dir}),
              HasSubstr("another executable or other arguments"));
  EXPECT_THAT(world.ErrorOf({.ranks = 3, .save_dir = dir, .resume = true, .build = 7}),
              HasSubstr("another executable"));
  EXPECT_THAT(world.ErrorOf({.ranks = 3, .save_dir = dir}), HasSubstr("add --resume"));
  EXPECT_THAT(world.ErrorOf({.save_dir = dir + "x"}), HasSubstr("is not shared"));
  EXPECT_EQ(world.Run(options).restored_step, 1u);
}

TEST_F(TeamSaveDir, HasTheStepOfWhichAllReplicasHaveDied) {
  TeamWorld world(Count, {.nodes = {"a", "b", "c", "d", "e"}});
  options.ranks = 30;
  options.replicas = 2;
  options.resume = false;
  RunToStep(2, world);
  for (const char* node : {"a", "b"}) world.cluster.Kill(node);
  world.cluster.Run(absl::Seconds(1));
  EXPECT_THAT(world.Status().restart_reason, HasSubstr("goes on from step 2 in"));
  EXPECT_EQ(world.Wait().restored_step, 2u);
}

TEST_F(TeamSaveDir, TroubleWithTheDiskIsSaidAndStopsNoRank) {
  TeamWorld world(Count);
  RunToStep(1, world);
  rlimit before;
  ::getrlimit(RLIMIT_FSIZE, &before);
  const rlimit full{4, before.rlim_max};
  std::signal(SIGXFSZ, SIG_IGN);
  ::setrlimit(RLIMIT_FSIZE, &full);
  world.cluster.Run(absl::Seconds(3));
  ::setrlimit(RLIMIT_FSIZE, &before);
  EXPECT_THAT(world.Status().warning, HasSubstr("save_dir cannot be used: cannot write"));
  EXPECT_FALSE(Find("step-1.").empty());
  fs::remove(Find("run-"));
  const TeamStatus end = world.Wait();
  EXPECT_THAT(end.warning, HasSubstr("is not the same directory on all machines"));
  EXPECT_EQ(end.restarts, 0);
}

}  // namespace troupe::team_save_dir_test
