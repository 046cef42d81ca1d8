// The code that docs/guide/teams.md shows.
#include <gtest/gtest.h>

#include "troupe/compute/blocks.h"
#include "troupe/compute/program.h"
#include "troupe/compute/team.h"
#include "troupe/sim/cluster.h"

namespace teams_page {

void ShareRows(troupe::Rank& me) {
  constexpr int kColumns = 4;
  const troupe::Blocks rows(me, 10);  // With three ranks: rows 0 to 2, 3 to 5, and 6 to 9.
  std::vector<int> mine, all(10 * kColumns);
  for (int row : rows.mine().items()) mine.insert(mine.end(), kColumns, row);
  me.AllGather(mine, all, rows.Counts(kColumns));
  for (int cell = 0; cell < 10 * kColumns; ++cell) EXPECT_EQ(all[cell], cell / kColumns);
}

void Contest(troupe::Rank& me) {
  ShareRows(me);
  for (int round = 0; round < 100; ++round) me.Barrier();
  const double score = me.index() % 4;
  struct Best {
    double score;
    int rank;
  } best{score, me.index()};
  me.AllReduce(best, [](Best a, Best b) { return b.score > a.score ? b : a; });
  me.SetResult("rank " + std::to_string(best.rank));
}

troupe::Task<std::string> FindWinner(troupe::Client& client) {
  troupe::Team team(client, "contest-7");
  auto started = team.Start({.function = "contest", .ranks = 5});
  co_await started;
  const troupe::TeamStatus end = co_await team.Wait();
  co_return end.results[0];
}

TEST(TeamsPage, TheContestHasAWinnerAlthoughANodeDies) {
  troupe::Program program;
  program.Team("contest", Contest);
  troupe::sim::Cluster cluster({.seed = 1}, program.registry());
  troupe::Client& client = cluster.AddClient("judge");
  ASSERT_TRUE(cluster.AwaitStable());
  auto winner = FindWinner(client);
  cluster.Run(absl::Milliseconds(50));
  cluster.Kill("b");
  EXPECT_EQ(cluster.Await(kj::mv(winner)), "rank 3");
  EXPECT_EQ(cluster.Await(troupe::Team(client, "contest-7").Status()).restarts, 1);
}

}  // namespace teams_page
