// Nothing wakes or expires in a restored cluster until it is released, and neither the time since
// the backup nor that of the hold is idle time (modules/ops/README.md P6.33).
#include "docket_fixture.h"
#include "exported_actors.h"
#include "seeds.h"
#include "troupe/ops/status/findings.h"

namespace troupe {
namespace {

class RestoredDocketsTest : public DocketFixture {
 protected:
  static constexpr absl::Duration kLife = absl::Seconds(160);  // Expiry looks every 10 s.
  static constexpr uint64_t kDockets = 12;

  RestoredDocketsTest() {
    registry_.Host<DocketActor>(
        {.idle_timeout = absl::Seconds(1), .durable = true, .expire_after = kLife});
    Found();
  }
  // Each cluster begins a day after the one before.
  void Found() {
    sim::ClusterOptions options{.seed = GetParam() + 100 * days_, .nodes = {"a", "b", "c"}};
    options.config.shards = 4 + days_;
    options.on_disk = true;
    options.node.membership.clock_patience = absl::ZeroDuration();
    cluster_ = nullptr;
    cluster_ = std::make_unique<sim::Cluster>(options, registry_);
    for (const auto& name : options.nodes)
      cluster_->world().SetWallClock(name, days_ * absl::Hours(24));
    ++days_;
    client_ = &cluster_->AddClient("client");
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  void MoveToANewCluster() {
    ExportedActors backup;
    backup.TakeFrom(*cluster_, *client_);
    Found();
    backup.Restore(*cluster_, *client_);
  }
  void Release() { cluster_->Await(ClusterHold(*client_).ReleaseAsService()); }

  uint32_t days_ = 0;
};

TEST_P(RestoredDocketsTest, AreAsLongIdleAtTheReleaseAsAtTheBackup) {
  Place("idle", kDockets);
  cluster_->Run(absl::Seconds(100));
  MoveToANewCluster();
  cluster_->Run(2 * kLife);
  EXPECT_EQ(Count(), kDockets);
  Release();
  cluster_->Run(absl::Seconds(20));
  MoveToANewCluster();  // The backup must remember the first hold.
  Release();
  cluster_->Run(absl::Seconds(30));
  EXPECT_EQ(Count(), kDockets);
  cluster_->Run(absl::Seconds(60));
  EXPECT_EQ(Count(), 0u);
}

TEST_P(RestoredDocketsTest, StayHeldThroughAPowerCutAndThenRunTheirReminders) {
  for (uint64_t i = 0; i < kDockets; ++i) cluster_->Await(DocketAt(absl::StrCat(i)).Remind(60));
  MoveToANewCluster();
  for (const auto& name : cluster_->names()) cluster_->PowerOff(name, SimDiskAfter::kKeep);
  for (const auto& name : cluster_->names()) {
    cluster_->Restart(name);
    cluster_->world().SetWallClock(name, absl::Hours(24));
  }
  ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  EXPECT_EQ(cluster_->Await(DocketAt("0").Total()), 0);
  cluster_->Run(absl::Seconds(30));
  EXPECT_EQ(Count({.where = "total = 1"}), 0u);
  EXPECT_THAT(Summary(Report()), ::testing::HasSubstr("The cluster is held after a restore"));
  Release();
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Count({.where = "total = 1"}), kDockets);
}

INSTANTIATE_TEST_SUITE_P(Seeds, RestoredDocketsTest, ::testing::ValuesIn(SeedsOr(1, 2)));

}  // namespace
}  // namespace troupe
