// Rank: messages and collectives give the results that one thread would compute, and mistakes get
// an error that names them.
#include <gmock/gmock.h>

#include "troupe/actors/client_access.h"
#include "troupe/compute/ranks/pieces.h"

#include <array>
#include <numeric>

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
  auto data = mine;
  me.AllReduce(data, Compose);
  EXPECT_TRUE(data == all) << "AllReduce of " << count;
  for (int root : {0, last}) {
    me.Reduce(data = mine, Compose, root);
    EXPECT_TRUE(data == (me.index() == root ? all : mine)) << "Reduce of " << count;
  }
  me.Scan(data = mine, Compose);
  EXPECT_TRUE(data == Composed(me.index(), count)) << "Scan of " << count;
  std::vector<size_t> counts(me.size(), count / me.size());
  counts.back() += count % me.size();
  data.resize(counts[me.index()]);
  me.ReduceScatter(mine, data, Compose, counts);
  EXPECT_TRUE(std::equal(data.begin(), data.end(), all.begin() + me.index() * counts[0]));
}

// Checks Scatter(), AllGather(), Gather(), Broadcast() and AllToAll() with parts of unequal size:
// the part of rank r has r * scale elements.
void CheckMoves(Rank& me, size_t scale) {
  const int root = me.size() / 2;
  std::vector<size_t> counts;
  std::vector<int> all;
  for (int rank = 0; rank < me.size(); ++rank) {
    counts.push_back(rank * scale);
    for (size_t i = 0; i < counts.back(); ++i) all.push_back(rank * 1000 + i % 1000);
  }
  std::vector<int> mine(counts[me.index()]), got(all.size());
  me.Scatter(all, mine, root, counts);
  me.AllGather(mine, got, counts);
  EXPECT_TRUE(got == all);
  std::ranges::fill(got, 0);
  me.Gather(mine, got, root, counts);
  me.Broadcast(got, root);
  EXPECT_TRUE(got == all);
  got.assign(mine.size() * me.size(), 0);
  me.AllToAll(all, got, counts);
  for (int rank = 0; rank < me.size(); ++rank) {
    EXPECT_TRUE(std::equal(mine.begin(), mine.end(), got.begin() + rank * mine.size()));
  }
}

TEST(Collectives, GiveWhatOneThreadComputesForAnyNumberOfRanks) {
  TeamWorld world([](Rank& me) {
    for (size_t count : {0, 1, 13, 5001, 70001}) CheckReductions(me, count);
    for (size_t scale : {1, 9000}) CheckMoves(me, scale);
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
    me.Barrier();
    me.SetResult(absl::StrCat(arrived));
  });
  EXPECT_THAT(world.Run({.ranks = 5}).results, Each("5"));
}

TEST(RankMessages, GoToTheReceiveWithTheirTagInOrder) {
  TeamWorld world([](Rank& me) {
    const std::vector<int> large(100'000, 7);
    if (me.index() == 0) {
      me.Send(1, large, 1);
      for (int i = 0; i < 100; ++i) me.Send(1, i, 2 + i % 2);
      me.Send(1, std::string("the end"), 0);
      me.Send(1, large, 9);
      return;
    }
    std::string end(me.Probe(0, 0), ' ');
    me.Receive(0, end);
    for (int tag : {3, 2}) {
      for (int i = tag - 2, got; i < 100; i += 2) {
        me.Receive(0, got, tag);
        EXPECT_EQ(got, i);
      }
    }
    for (int tag : {9, 1}) {
      std::vector<int> got(me.Probe(0, tag) / sizeof(int));
      me.Receive(0, got, tag);
      EXPECT_TRUE(got == large);
    }
    me.SetResult(end);
  });
  EXPECT_THAT(world.Run({.ranks = 2}).results, ElementsAre("", "the end"));
}

TEST(RankMessages, RanksThatAllSendBeforeTheyReceiveDoNotWaitForEachOther) {
  TeamWorld world([](Rank& me) {
    std::vector<int> data(1 << 20, me.index());
    me.Send((me.index() + 1) % me.size(), data);
    me.Receive((me.index() + me.size() - 1) % me.size(), data);
    me.SetResult(absl::StrCat(data.back()));
  });
  EXPECT_THAT(world.Run({.ranks = 3}).results, ElementsAre("2", "0", "1"));
  EXPECT_THAT(world.Run({.ranks = 1}).results, ElementsAre("0"));
}

TEST(RankMessages, RequestsCompleteInTheBackgroundAndTheEdgeGetsNothing) {
  TeamWorld world([](Rank& me) {
    const int mine = me.index();
    int left = -1, right = -1;
    std::array requests = {me.StartReceive(mine - 1, left), me.StartReceive(mine + 1, right),
                           me.StartSend(mine - 1, mine), me.StartSend(mine + 1, mine)};
    while (!requests[0].Test()) {
    }
    for (auto& request : requests) request.Wait();
    me.SetResult(absl::StrCat(left, " ", right));
  });
  EXPECT_THAT(world.Run({.ranks = 3}).results, ElementsAre("-1 1", "0 2", "1 -1"));
}

TEST(RankMessages, ARankMayComputeLongerThanAnyLimitOfAConnection) {
  TeamWorld world([](Rank& me) {
    for (int round = 0; round < 2; ++round) {
      if (me.index() == round) me.Sleep(absl::Seconds(40));
      me.Barrier();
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
  std::vector<int> three(3);
  int one = 0;
  EXPECT_THAT(error_of([](Rank& me) {
                if (me.index() == 1) throw std::runtime_error("singular matrix");
                me.Barrier();
              }),
              AllOf(HasSubstr("team crew has failed: rank 1 on node "), HasSubstr("singular")));
  EXPECT_THAT(error_of([&](Rank& me) { me.index() ? me.Receive(0, one) : me.Send(1, three); }),
              HasSubstr("it expects 4 bytes for a message with tag 0, but rank 0"));
  EXPECT_THAT(error_of([&](Rank& me) { me.index() ? me.Barrier() : me.AllReduce(one, kSum); }),
              HasSubstr("all ranks must call the same collectives in the same order"));
  EXPECT_THAT(error_of([](Rank& me) {
                std::vector<char> data((1 + me.index()) << 20);
                me.AllReduce(data, kMax);
              }),
              HasSubstr("bytes for AllReduce(), but rank"));
  EXPECT_THAT(error_of([&](Rank& me) { me.Receive(me.index() ? 0 : -1, one, 4); }),
              AllOf(HasSubstr("tag 4 from rank 0"), HasSubstr("but that rank has finished")));
  EXPECT_THAT(error_of([&](Rank& me) { me.Receive(1 - me.index(), one); }),
              HasSubstr("it has waited 5s (wait_limit) for a message with tag 0 from rank"));
  EXPECT_THAT(error_of([&](Rank& me) { me.Receive(me.index(), one); }),
              HasSubstr("which is itself"));
  EXPECT_THAT(error_of([&](Rank& me) { me.Send(3, one); }),
              HasSubstr("Send() got rank 3, but the team has the ranks 0 to 1"));
  EXPECT_THAT(error_of([&](Rank& me) { me.Send(0, one, -2); }),
              HasSubstr("tags must not be negative"));
  EXPECT_THAT(error_of([&](Rank& me) { me.Exchange(1 - me.index(), one, one); }),
              HasSubstr("must not receive into the data that it sends"));
  EXPECT_THAT(error_of([&](Rank& me) { me.AllGather(one, three); }),
              HasSubstr("cannot divide 3 elements equally among 2 ranks"));
  EXPECT_THAT(error_of([&](Rank& me) {
                me.AllGather(one, three, std::array<size_t, 2>{1, 1});
              }),
              HasSubstr("got counts that add up to 2, but the data has 3 elements"));
  EXPECT_THAT(error_of([&](Rank& me) { (void)me.StartReceive(1 - me.index(), one); }),
              HasSubstr("a Request was destroyed before its transfer was complete"));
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
                me.Send(1 - me.index(), one);
                save_twice(me, 1);
              }),
              HasSubstr("a message was on its way when the ranks saved step 1"));
}

TEST(RankMistakes, ARankThatGoesOnAfterItsMistakeStillReportsIt) {
  TeamWorld world([](Rank& me) {
    int one = 0;
    me.Barrier();
    if (me.index() == 0) {
      (void)me.StartReceive(1, one);
      me.Wait(Task<void>(ClientAccess(me.client()).timer().afterDelay(3 * kj::SECONDS)));
    }
    me.Barrier();
  });
  EXPECT_THAT(world.ErrorOf({.ranks = 2}), HasSubstr("a Request was destroyed"));
  EXPECT_EQ(world.Status().restarts, 0);
}

TEST(RankMistakes, ARankThatWaitsForRanksThatNeverSaveSaysSoInTheLog) {
  TeamWorld world([](Rank& me) {
    for (int step = 1; step < 3 && me.index() == 0; ++step) me.Save(step, step);
    me.Barrier();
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
