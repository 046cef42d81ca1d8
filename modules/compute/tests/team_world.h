// TeamWorld: a simulated cluster that runs one team, for the tests of teams.
#pragma once

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/compute/program.h"
#include "troupe/compute/ranks/collective.h"
#include "troupe/compute/team.h"
#include "troupe/compute/teams/rank_run.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/cluster.h"

namespace troupe {

// The messages of a simulated rank. They use what lies below mpi.h, whose state is global, and so
// cannot serve several ranks in one process.
struct Wire {
  explicit Wire(Rank& me) : messenger(RankRun::Of(me).messenger) {}

  static ConstBytes In(const auto& data) { return std::as_bytes(ElementsOf(data)); }
  static MutableBytes Out(auto& data) { return std::as_writable_bytes(ElementsOf(data)); }
  template <typename T>
  static Reduction By(T (*op)(T, T)) {
    return {sizeof(T), [op](const std::byte* first, const std::byte* second, MutableBytes out) {
              const auto* a = reinterpret_cast<const T*>(first);
              std::transform(a, a + out.size() / sizeof(T), reinterpret_cast<const T*>(second),
                             reinterpret_cast<T*>(out.data()), op);
            }};
  }

  void Send(int to, const auto& data, int tag = 0) {
    Transfer transfer;
    messenger.StartSend(transfer, {to, tag}, In(data));
    messenger.Wait(transfer);
  }
  void Receive(int from, auto& data, int tag = 0) {
    Transfer transfer;
    messenger.StartReceive(transfer, {from, tag}, Out(data));
    messenger.Wait(transfer);
  }
  void Barrier() { collective.Barrier().Run(); }
  template <typename T>
  void Sum(T& number) {
    const Reduction sum = By<T>([](T a, T b) { return a + b; });
    collective.AllReduce(In(number), Out(number), sum).Run();
  }

  Messenger& messenger;
  const RankGroup all = RankGroup::OfAll(messenger, /*context=*/0);
  Collective collective{messenger, all, /*lane=*/1};
};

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
