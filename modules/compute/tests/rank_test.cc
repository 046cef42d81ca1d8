// What lies below mpi.h, in the simulator: reductions give the results that one thread would
// compute, and mistakes get an error that names them. mpi/standard.c tests the rest.
#include <gmock/gmock.h>

#include "troupe/compute/ranks/pieces.h"

#include "team_world.h"

namespace troupe::rank_test {

using ::testing::AllOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

// The function x -> a * x + b. Composing such functions is associative, but not commutative.
struct Line {
  uint64_t a = 1, b = 0;
  friend bool operator==(const Line&, const Line&) = default;
};
Line Compose(Line first, Line then) { return {first.a * then.a, first.b * then.a + then.b}; }

std::vector<Line> LinesOf(int rank, size_t count) {
  std::vector<Line> lines(count);
  for (size_t i = 0; i < count; ++i) lines[i] = {2 * (i + rank) + 3, 7 * i + rank * rank + 1};
  return lines;
}
// Returns the composition of the lines of the ranks 0 to `last`.
std::vector<Line> Composed(int last, size_t count) {
  std::vector<Line> sum(count);
  for (int rank = 0; rank <= last; ++rank) {
    std::ranges::transform(sum, LinesOf(rank, count), sum.begin(), Compose);
  }
  return sum;
}

void CheckReductions(Rank& me, size_t count) {
  const int last = me.size() - 1;
  const auto mine = LinesOf(me.index(), count), all = Composed(last, count);
  const Reduction compose = Wire::By(Compose);
  Wire wire(me);
  auto data = mine;
  wire.collective.AllReduce(Wire::In(data), Wire::Out(data), compose).Run();
  EXPECT_TRUE(data == all) << "AllReduce of " << count;
  for (int root : {0, last}) {
    data = mine;
    wire.collective.Reduce(Wire::In(data), Wire::Out(data), compose, root).Run();
    EXPECT_TRUE(data == (me.index() == root ? all : mine)) << "Reduce of " << count;
  }
  wire.collective.Scan(Wire::In(mine), Wire::Out(data), compose).Run();
  EXPECT_TRUE(data == Composed(me.index(), count)) << "Scan of " << count;
  const size_t share = count / me.size();
  std::vector<ConstBytes> parts;
  for (int rank = 0; rank <= last; ++rank) {
    parts.push_back(std::as_bytes(
        std::span(mine).subspan(rank * share, rank == last ? count - rank * share : share)));
  }
  data.resize(parts[me.index()].size() / sizeof(Line));
  wire.collective.ReduceScatter(parts, Wire::Out(data), compose).Run();
  EXPECT_TRUE(std::equal(data.begin(), data.end(), all.begin() + me.index() * share));
}

TEST(Collectives, GiveWhatOneThreadComputesForAnyNumberOfRanks) {
  TeamWorld world([](Rank& me) {
    for (size_t count : {0, 1, 13, 5001, 70001}) CheckReductions(me, count);
    me.SetResult("ok");
  });
  for (int ranks : {1, 2, 3, 4, 7, 9}) {
    const auto end = world.Run({.ranks = ranks});
    EXPECT_EQ(end.results, std::vector<std::string>(ranks, "ok"));
    EXPECT_EQ(end.restarts, 0);
  }
}

TEST(Collectives, NoRankLeavesABarrierBeforeAllHaveCome) {
  int arrived = 0;
  TeamWorld world([&](Rank& me) {
    me.Sleep(absl::Milliseconds(300) * ((me.index() + 2) % 5));
    ++arrived;
    Wire(me).Barrier();
    me.SetResult(absl::StrCat(arrived));
  });
  EXPECT_THAT(world.Run({.ranks = 5}).results, Each("5"));
}

TEST(RankMessages, GoToTheReceiveWithTheirTagInOrder) {
  TeamWorld world([](Rank& me) {
    const std::vector<int> large(100'000, 7);
    if (me.index() == 0) {
      Wire(me).Send(1, large, 1);
      for (int i = 0; i < 100; ++i) Wire(me).Send(1, i, 2 + i % 2);
      Wire(me).Send(1, std::string("the end"), 0);
      Wire(me).Send(1, large, 9);
      return;
    }
    std::string end(Wire(me).messenger.Probe({0, 0}).size, ' ');
    Wire(me).Receive(0, end);
    for (int tag : {3, 2}) {
      for (int i = tag - 2, got; i < 100; i += 2) {
        Wire(me).Receive(0, got, tag);
        EXPECT_EQ(got, i);
      }
    }
    for (int tag : {9, 1}) {
      std::vector<int> got(Wire(me).messenger.Probe({0, tag}).size / sizeof(int));
      Wire(me).Receive(0, got, tag);
      EXPECT_TRUE(got == large);
    }
    me.SetResult(end);
  });
  EXPECT_THAT(world.Run({.ranks = 2}).results, ElementsAre("", "the end"));
}

TEST(RankMessages, RanksThatAllSendBeforeTheyReceiveDoNotWaitForEachOther) {
  TeamWorld world([](Rank& me) {
    std::vector<int> data(1 << 20, me.index());
    Wire(me).Send((me.index() + 1) % me.size(), data);
    Wire(me).Receive((me.index() + me.size() - 1) % me.size(), data);
    me.SetResult(absl::StrCat(data.back()));
  });
  EXPECT_THAT(world.Run({.ranks = 3}).results, ElementsAre("2", "0", "1"));
  EXPECT_THAT(world.Run({.ranks = 1}).results, ElementsAre("0"));
}

TEST(RankMessages, ARankMayComputeLongerThanAnyLimitOfAConnection) {
  TeamWorld world([](Rank& me) {
    for (int round = 0; round < 2; ++round) {
      if (me.index() == round) me.Sleep(absl::Seconds(40));
      Wire(me).Barrier();
    }
  });
  EXPECT_EQ(world.Run({.ranks = 3}).restarts, 0);
}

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
                Wire(me).Barrier();
              }),
              AllOf(HasSubstr("team crew has failed: rank 1 on node "), HasSubstr("singular")));
  EXPECT_THAT(error_of([&](Rank& me) { me.index() ? Wire(me).Barrier() : Wire(me).Sum(one); }),
              HasSubstr("all ranks must call the same collectives in the same order"));
  EXPECT_THAT(error_of([](Rank& me) {
                std::vector<char> data((1 + me.index()) << 20);
                const Reduction first = Wire::By<char>([](char a, char) { return a; });
                Wire(me).collective.AllReduce(Wire::In(data), Wire::Out(data), first).Run();
              }),
              HasSubstr("bytes for AllReduce(), but rank"));
  EXPECT_THAT(error_of([&](Rank& me) {
                if (me.index() == 1) Wire(me).Receive(0, one, 4);
              }),
              AllOf(HasSubstr("tag 4 from rank 0"), HasSubstr("but that rank has finished")));
  EXPECT_THAT(error_of([&](Rank& me) { Wire(me).Receive(1 - me.index(), one); }),
              HasSubstr("it has waited 5s (wait_limit) for a message with tag 0 from rank"));
  EXPECT_THAT(error_of([&](Rank& me) { Wire(me).Receive(me.index(), one); }),
              HasSubstr("which is itself"));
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
  EXPECT_THAT(error_of([&](Rank& me) {
                Wire(me).Send(1 - me.index(), one);
                save_twice(me, 1);
              }),
              HasSubstr("a message was on its way when the ranks saved step 1"));
}

TEST(RankMistakes, ARankThatWaitsForRanksThatNeverSaveSaysSoInTheLog) {
  TeamWorld world([](Rank& me) {
    for (int step = 1; step < 3 && me.index() == 0; ++step) me.Save(step, step);
    Wire(me).Barrier();
  });
  world.Start({.ranks = 2});
  world.cluster.Run(absl::Seconds(11));
  EXPECT_TRUE(world.cluster.world().log().Contains("all ranks to save step 1"));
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
