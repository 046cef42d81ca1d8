// Tests a service under load while a node dies and comes back: callers must get answers all the
// time.
//
// In this simulation, work takes processor time (tests/simulator/sim_work.h). So when a node brings
// its replicas up to date, its calls, leases and heartbeats are delayed, as on a real processor.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "seeds.h"
#include "troupe/storm/crowd.h"
#include "troupe/storm/sim_testbed.h"

namespace troupe::sim {
namespace {

// How many times slower than a 3 GHz core the simulated processors are. The value is roughly right
// for three nodes, with several event loops each, that share two cores with other programs.
constexpr double kSlowness = 5;

class ReturnTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  void Start() {
    const CrowdOptions crowd{
        .players = 20000, .clients = 10, .callers = 200, .pause = absl::Milliseconds(5)};
    Crowd::Register(registry_, crowd);
    ClusterOptions options{.seed = GetParam()};
    options.config.shards = 256;
    options.world.work = SimWork::Typical(kSlowness);
    cluster_ = std::make_unique<Cluster>(options, registry_);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
    bed_ = std::make_unique<SimTestbed>(*cluster_,
                                        [](const std::string& checker, const std::string& what) {
                                          ADD_FAILURE() << checker << ": " << what;
                                        });
    crowd_ = std::make_unique<Crowd>(*bed_, Random(GetParam()).Fork("crowd"), crowd);
    crowd_->Start();
    ASSERT_TRUE(cluster_->RunUntil([&] { return crowd_->all_are_there(); }, absl::Seconds(60)));
    cluster_->Run(absl::Seconds(2));
    normal_ = crowd_->Rate(Now() - absl::Seconds(1), Now());
  }
  absl::Time Now() { return cluster_->world().Now(); }
  void ExpectAnswers(const char* after, absl::Time since, absl::Duration none_for) {
    const auto none = crowd_->LongestBelow(1, since);
    const auto few = crowd_->LongestBelow(static_cast<uint64_t>(normal_ / 2), since);
    EXPECT_LE(none, none_for) << after << ": no call was answered";
    EXPECT_LE(few, absl::Seconds(2))
        << after << ": answers were below half of " << normal_ * 10 << " a second";
  }

  Registry registry_;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<SimTestbed> bed_;
  std::unique_ptr<Crowd> crowd_;
  double normal_ = 0;  // Average number of answers in 100 ms before the fault.
};

TEST_P(ReturnTest, ANodeThatDiesAndReturnsStopsNobody) {
  Start();
  const auto killed = Now();
  cluster_->Kill("c");
  cluster_->Run(absl::Seconds(2));
  ExpectAnswers("after the kill", killed, absl::Seconds(1));
  const auto returned = Now();
  cluster_->Restart("c");
  cluster_->Run(absl::Seconds(15));
  ExpectAnswers("after the return", returned, absl::Milliseconds(500));
  EXPECT_EQ(crowd_->failed(), 0u) << crowd_->last_error();
  EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  crowd_->Stop();
  crowd_->Check();
}

// Each map is work for every node. Its version says little, because that rises with each command.
TEST_P(ReturnTest, ADeathAndAReturnTakeFewMaps) {
  Crowd::Register(registry_, {});
  ClusterOptions options{.seed = GetParam()};
  options.config.shards = 512;
  Cluster cluster(options, registry_);
  ASSERT_TRUE(cluster.AwaitStable()) << cluster.Describe();
  // Busy nodes answer as late as this.
  cluster.world().SetDefaultLink({absl::Milliseconds(5), absl::Milliseconds(10)});
  const auto maps_until_replicas = [&](size_t replicas) {
    std::set<uint64_t> versions;
    EXPECT_TRUE(cluster.RunUntil([&] {
      const SharedMap map = cluster.NewestMap();
      return versions.insert(map->version).second &&
             std::ranges::all_of(map->shards,
                                 [&](auto& one) { return one.isr.size() == replicas; });
    }));
    RecordProperty("maps_until_" + std::to_string(replicas), static_cast<int>(versions.size() - 1));
    return versions.size() - 1;
  };
  cluster.Kill("c");
  EXPECT_LE(maps_until_replicas(2), 3u);
  cluster.Restart("c");
  EXPECT_LE(maps_until_replicas(3), 40u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ReturnTest, ::testing::ValuesIn(SeedsOr(1, 1)));

}  // namespace
}  // namespace troupe::sim
