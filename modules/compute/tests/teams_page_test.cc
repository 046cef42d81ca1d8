// The code that modules/compute/docs/teams.md shows.
#include <gtest/gtest.h>

#include "troupe/compute/program.h"
#include "troupe/compute/team.h"
#include "troupe/sim/cluster.h"

namespace teams_page {

void Count(troupe::Rank& me) {
  int sum = 0;
  for (uint64_t step = me.Restore(sum).value_or(0); step < 10; ++step) {
    me.Sleep(absl::Seconds(1));  // Stands for the work of a step.
    sum += me.index();
    me.Save(step + 1, sum);
  }
  me.SetResult(std::to_string(sum));
}

troupe::Task<std::string> RunCount(troupe::Client& client) {
  troupe::Team team(client, "count-7");
  auto started = team.Start({.function = "count", .ranks = 5});
  co_await started;
  const troupe::TeamStatus end = co_await team.Wait();
  co_return end.results[4];
}

TEST(TeamsPage, TheSumIsRightAlthoughANodeDies) {
  troupe::Program program;
  program.Team("count", Count);
  troupe::sim::Cluster cluster({.seed = 1}, program.registry());
  troupe::Client& client = cluster.AddClient("driver");
  ASSERT_TRUE(cluster.AwaitStable());
  auto sum = RunCount(client);
  cluster.Run(absl::Seconds(5));
  cluster.Kill("b");
  EXPECT_EQ(cluster.Await(std::move(sum)), "40");
  EXPECT_EQ(cluster.Await(troupe::Team(client, "count-7").Status()).restarts, 1);
}

}  // namespace teams_page
