// What a rank gets from its node, in the simulator: mistakes get an error that names them.
#include <gmock/gmock.h>

#include "troupe/compute/pmi/pmi1.h"
#include "troupe/compute/ranks/pieces.h"

#include "team_world.h"

namespace troupe::rank_test {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(RankMistakes, FailTheTeamWithAnErrorThatNamesThem) {
  RankFunction mistake;
  TeamWorld world([&](Rank& me) { mistake(me); });
  const auto error_of = [&](RankFunction function) {
    mistake = std::move(function);
    return world.ErrorOf({.ranks = 2, .wait_limit = absl::Seconds(5)});
  };
  int one = 0;
  EXPECT_THAT(error_of([](Rank& me) {
                if (me.index() == 1) throw std::runtime_error("singular matrix");
              }),
              AllOf(HasSubstr("team crew has failed: rank 1 on node "), HasSubstr("singular")));
  EXPECT_THAT(error_of([&](Rank& me) { me.SetResult(std::string(5000, 'x')); }),
              HasSubstr("the result of a rank may have 4096 bytes"));
  const auto save_twice = [&](Rank& me, uint64_t step) {
    me.Save(step, one);
    me.Save(9, one);
  };
  EXPECT_THAT(error_of([&](Rank& me) { save_twice(me, me.index()); }),
              HasSubstr("all ranks must save the same steps"));
  EXPECT_THAT(error_of([&](Rank& me) { save_twice(me, 9); }),
              HasSubstr("the numbers of saved steps must rise"));
  EXPECT_THAT(error_of([&](Rank& me) { me.index() == 0 ? save_twice(me, 1) : void(); }),
              HasSubstr("it has waited 5s (wait_limit) for all ranks to save step 1"));
}

TEST(RankMistakes, ARankThatWaitsForRanksThatNeverSaveSaysSoInTheLog) {
  TeamWorld world([](Rank& me) {
    for (int step = 1; step < 3 && me.index() == 0; ++step) me.Save(step, step);
  });
  world.Start({.ranks = 2});
  world.cluster.Run(absl::Seconds(11));
  EXPECT_TRUE(world.cluster.world().log().Contains("all ranks to save step 1"));
}

TEST(Rehearsal, PassesOnlyIfTheStepsSaveAllThatChanges) {
  bool forgets = false;
  TeamWorld world([&](Rank& me) {
    int sum = 0, term = 0;
    const auto first = forgets ? me.Restore(sum) : me.Restore(sum, term);
    for (uint64_t step = first.value_or(0); step < 4; ++step) {
      sum += ++term;
      forgets ? me.Save(step + 1, sum) : me.Save(step + 1, sum, term);
    }
  });
  const TeamStatus end = world.Run({.ranks = 3, .rehearse = true});
  EXPECT_TRUE(end.has_rehearsed);
  EXPECT_EQ(end.restarts, 2);
  forgets = true;
  EXPECT_THAT(world.ErrorOf({.ranks = 3, .rehearse = true}),
              HasSubstr("at step 2, argument 2 of Save() differs after a restart from step 1"));
}

struct LoneMachine final : PmiEvents {
  void OnInit(int) override {}
  void OnFinalize(int) override {}
  void OnAbort(int, int, std::string why) override { abort = std::move(why); }
  void Fence(std::string bytes, std::function<void(std::string_view)> done) override {
    done(bytes + "far away\n");
  }
  std::string abort;
};

TEST(Pmi1, TellsWhereTheRanksAreAndWhatAllHavePut) {
  const PmiJob job{.name = "job", .socket = "", .machines = {0, 0, 1, 1, 2, 1, 0}, .machine = 2};
  LoneMachine machine;
  std::string answer;
  Pmi1 pmi(job, machine, [&](int, const std::string& line) { answer = line; });
  const auto ask = [&](const char* line) {
    pmi.OnLine(4, line);
    return answer;
  };
  EXPECT_THAT(ask("cmd=get kvsname=job key=PMI_process_mapping"),
              HasSubstr(" value=(vector,(0,2,2),(2,1,1),(1,1,1),(0,1,1))\n"));
  EXPECT_THAT(ask("cmd=get kvsname=job key=far"), HasSubstr("rc=-1"));
  EXPECT_EQ(ask("cmd=barrier_in"), "cmd=barrier_out\n");
  EXPECT_THAT(ask("cmd=get kvsname=job key=far"), HasSubstr(" value=away\n"));
  ask("mcmd=spawn");
  EXPECT_THAT(machine.abort, HasSubstr("can neither spawn"));
}

TEST(Pmi1, OpensOnlyTheBarrierAfterTheAddresses) {
  const PmiJob job{.name = "job", .socket = "", .machines = {0, 0}};
  LoneMachine machine;
  std::vector<int> passed;
  Pmi1 pmi(job, machine, [&](int rank, const std::string& line) {
    if (line == "cmd=barrier_out\n") passed.push_back(rank);
  });
  pmi.OnLine(0, "cmd=put kvsname=job key=-allgather-shm-1-0 value=AB");
  pmi.OnLine(0, "cmd=barrier_in");
  EXPECT_FALSE(pmi.IsInLastBarrier());
  pmi.OnLine(1, "cmd=barrier_in");
  pmi.OnLine(1, "cmd=barrier_in");
  ASSERT_TRUE(pmi.IsInLastBarrier());
  pmi.OpenLastBarrier();
  pmi.OnLine(0, "cmd=barrier_in");
  EXPECT_THAT(passed, ElementsAre(0, 1, 1, 0));
}

TEST(SavedPieces, SizesBeyondTheEndOfTheBytesAreRefused) {
  for (const auto& words : {std::vector<uint64_t>{}, {1}, {1, 9, 0}, {1, ~uint64_t{0}}, {7, 0}}) {
    EXPECT_THROW(SplitPieces(std::as_bytes(std::span(words))), RankError);
  }
}

TEST(TeamHandle, RefusesWrongOptionsAndASecondStart) {
  TeamWorld world([](Rank& me) { me.Sleep(absl::Hours(1)); });
  EXPECT_EQ(world.Status().state, TeamStatus::State::kUnknown);
  EXPECT_THAT(world.ErrorOf({.ranks = 0}), HasSubstr("a team must have 1 to 1024 ranks"));
  EXPECT_THAT(world.ErrorOf({.ranks = 2, .nodes = {"a"}}), HasSubstr("must name a node for each"));
  EXPECT_THAT(world.ErrorOf({.function = "play"}),
              HasSubstr("has no team function \"play\"; it has: work"));
  world.Start({.ranks = 3, .nodes = {"c", "c", "gone"}});
  EXPECT_THAT(world.Status().nodes, ElementsAre("c", "c", "a"));
  EXPECT_THAT(world.ErrorOf({}), HasSubstr("team crew is still running"));
  world.cluster.Await(world.team.Cancel());
  EXPECT_EQ(world.Status().error, "it was cancelled");
}

}  // namespace troupe::rank_test
