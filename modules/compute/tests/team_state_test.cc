// TeamState: when crashes and restarts end a team, where ranks run, and which steps go to the disk.
#include "troupe/compute/teams/team_state.h"

#include <gtest/gtest.h>

#include "absl/strings/str_join.h"

namespace troupe::team_state_test {

// The name of each node is one letter.
struct Crew {
  explicit Crew(TeamOptions options) : team(*TeamState::Start({1, 2}, options, Up("abcd"), now)) {}

  TeamCandidates Up(std::string_view names) {
    TeamCandidates up{++map_version, {}};
    for (char name : names)
      up.nodes.push_back({{name}, static_cast<Boot>(name), std::string{name, ':', '1'}});
    return up;
  }
  void Tell(NodeNews news, std::string_view up = "abcd") {
    news.team = team.id;
    news.epoch = team.epoch;
    news.candidates = Up(up);
    team.Apply(news, now += absl::Seconds(1));
  }
  void Interrupt(std::string_view up = "abcd") { Tell({.interruption = "gone"}, up); }
  void Crash(uint32_t rank) {
    Tell({.interruption = "stack", .exit_code = 139, .crashed_rank = rank});
  }
  void Save(std::string_view up = "abcd") {
    NodeNews news;
    for (int rank = 0; rank < team.options.ranks; ++rank) {
      news.parts[rank].step = team.saved_step().value_or(0) + 1;
    }
    Tell(news, up);
  }
  std::string places() const { return absl::StrJoin(team.Status().nodes, ""); }

  uint64_t map_version = 0;
  absl::Time now;
  TeamState team;
};

TEST(TeamState, ASecondCrashOfARankAtOneStepFailsTheTeam) {
  Crew crew({.ranks = 2});
  crew.Crash(0);
  crew.Save();
  crew.Crash(0);
  crew.Crash(1);
  crew.Interrupt();
  ASSERT_TRUE(crew.team.running());
  crew.Crash(0);
  EXPECT_EQ(crew.team.Status().error, "stack");
  EXPECT_EQ(crew.team.Status().exit_code, 139);
}

TEST(TeamState, OnlyAProgramThatAsksForItsStepStartsAgainIfTheOptionsSaySo) {
  for (const bool asks : {false, true}) {
    Crew crew({.restart_without_checkpoints = false});
    crew.Tell({.uses_checkpoints = asks});
    crew.Interrupt();
    EXPECT_EQ(crew.team.running(), asks);
  }
}

TEST(TeamState, AProgramThatCrashesAfterEachSaveFails) {
  Crew crew({.restarts_max = 3});
  for (int i = 0; i < 4; ++i) {
    crew.Save();
    crew.Crash(0);
  }
  EXPECT_EQ(crew.team.Status().error, "stack");
}

TEST(TeamState, AProgramThatNeverSavesGoesOnOnlyWhileItGetsFurther) {
  Crew crew({.restarts_max = 1});
  for (int hours : {1, 2, 5, 5}) {
    EXPECT_TRUE(crew.team.running());
    crew.now += absl::Hours(hours);
    crew.Interrupt();
  }
  EXPECT_FALSE(crew.team.running());
}

TEST(TeamState, RanksMoveOnlyToRelieveAMachineAndEverMoreRarely) {
  Crew crew({.ranks = 4, .restarts_max = 1, .slots = {{{"a", "b"}, 1}, {{"c"}, 3}}});
  EXPECT_EQ(crew.places(), "accc");
  crew.Interrupt("bcd");
  crew.Save();
  EXPECT_EQ(crew.places(), "bccc");
  for (int seconds : {1, 2, 4}) {
    crew.Interrupt("bd");
    while (seconds-- > 0) {
      EXPECT_EQ(crew.places(), "bbbb");
      crew.Save();
    }
    EXPECT_EQ(crew.places(), "accc");
  }
}

TEST(TeamState, ASlowDiskSkipsSteps) {
  Crew crew({.nodes = {"a"}, .save_dir = "steps"});
  crew.Tell({.done = crew.team.ChoreOf('a')});
  for (int i = 0; i < 5; ++i) crew.Save();
  for (uint64_t step : {1, 5}) {
    EXPECT_EQ(crew.team.ChoreOf('a').value().parts.at(0).step, step);
    crew.Tell({.done = crew.team.ChoreOf('a')});
  }
  EXPECT_FALSE(crew.team.ChoreOf('a'));
}

TEST(TeamState, AnErrorFailsTheTeamOnlyWhenAllNodesAreWell) {
  Crew crew({.ranks = 2, .nodes = {"a", "b"}});
  crew.Tell({.node = 'a', .fault = RankFault{"echo", 15}, .is_well = true});
  crew.Tell({.node = 'c', .is_well = true});
  EXPECT_TRUE(crew.team.running());
  crew.Interrupt("acd");
  EXPECT_EQ(crew.places(), "ac");
  crew.Tell({.node = 'a', .fault = RankFault{"bug", 3}, .is_well = true});
  EXPECT_TRUE(crew.team.running());
  crew.Tell({.node = 'c', .fault = RankFault{"its echo", 15}, .is_well = true});
  EXPECT_EQ(crew.team.Status().error, "bug");
  EXPECT_EQ(crew.team.Status().exit_code, 3);
}

TEST(TeamState, AFenceGivesEachMachineTheSharesOfItsEpoch) {
  Crew crew({.ranks = 2, .nodes = {"a", "b"}, .private_network = true});
  crew.Tell({.node = 'b', .fence = "old"});
  crew.Interrupt();
  crew.Tell({.node = 'a', .fence = "A"});
  EXPECT_EQ(crew.team.fence.done, 0u);
  crew.Tell({.node = 'b', .fence = "B"});
  crew.Tell({.node = 'a', .fence = "A"});  // It has not got the answer.
  crew.Tell({.node = 'b', .fences_seen = 1, .fence = ""});
  EXPECT_EQ(crew.team.fence.done, 1u);
  EXPECT_EQ(crew.team.fence.result, "AB");
  crew.Tell({.node = 'a', .fences_seen = 1});
  EXPECT_EQ(crew.team.fence.result, "");
  crew.Tell({.node = 'a', .fences_seen = 1, .fence = std::string(kFenceBytesMax + 1, 'x')});
  EXPECT_FALSE(crew.team.running());
}

TEST(TeamState, ATeamThatSavesNoStepStartsAgainWithMorePatienceAndThenFails) {
  Crew crew({});
  crew.Tell({.uses_checkpoints = true});
  for (int step = 0; step < 2; ++step) {
    crew.now += absl::Minutes(2);
    crew.Save();
  }
  for (uint32_t hangs = 0; hangs < 4; ++hangs) {
    crew.now += absl::Minutes(20) * (1 << (2 * hangs));
    crew.Tell({});
    EXPECT_EQ(crew.team.epoch, hangs);
    EXPECT_TRUE(crew.team.running());
    crew.now += absl::Minutes(1) * (1 << (2 * hangs));
    crew.Tell({});
  }
  EXPECT_TRUE(crew.team.Status().error.starts_with("the ranks seem to hang"));
}

TEST(TeamState, AnotherNodePublishesTheOutputIfTheFirstOneDies) {
  Crew crew({.nodes = {"a"}, .output_dir = "out"});
  crew.Tell({.results = {{0, "early"}}, .may_have_stopped_early = true});
  crew.Tell({.results = {{0, "done"}}});
  EXPECT_EQ(crew.team.ChoreOf('a').value().phase, TeamPhase::kClosing);
  crew.Interrupt("b");
  EXPECT_EQ(crew.team.finished_epoch, 1u);
  crew.Tell({.done = crew.team.ChoreOf('b').value()}, "b");
  EXPECT_EQ(crew.team.Status().results, std::vector<std::string>{"done"});
  EXPECT_EQ(crew.team.Status().restarts, 1);
}

}  // namespace troupe::team_state_test
