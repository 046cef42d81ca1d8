// TeamWorld: a simulated cluster that runs one team, for the tests of teams.
#pragma once

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/compute/program.h"
#include "troupe/compute/team.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/cluster.h"

namespace troupe {

struct TeamWorld {
  explicit TeamWorld(RankFunction function, sim::ClusterOptions options = {})
      : cluster(std::move(options), program.Team("work", std::move(function)).registry()),
        team(cluster.AddClient("driver"), "crew") {
    KJ_REQUIRE(cluster.AwaitStable());
  }

  void Start(TeamOptions options) { cluster.Await(team.Start(std::move(options))); }
  TeamStatus Status() { return cluster.Await(team.Status()); }
  TeamStatus Wait() { return cluster.Await(team.Wait(), absl::Minutes(15)); }
  TeamStatus Run(TeamOptions options) {
    Start(std::move(options));
    return Wait();
  }
  // Runs the team, and returns its error. Returns an empty text if it has none.
  std::string ErrorOf(TeamOptions options) {
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { Run(std::move(options)); })) return Words(*e);
    return "";
  }

  Program program;
  sim::Cluster cluster;
  Team team;
};

}  // namespace troupe
