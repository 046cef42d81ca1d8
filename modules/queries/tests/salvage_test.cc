// A record that is whole nowhere fails only its actors, until an operator gives it up
// (docs/protocol.md P3.31).
#include "troupe/queries/salvage.h"

#include "docket_fixture.h"
#include "exported_actors.h"
#include "seeds.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/ops/status/findings.h"
#include "troupe/sim/sim_log_files.h"
#include "troupe/sim/sim_record_store.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class SalvageTest : public DocketFixture {
 protected:
  void Found(std::vector<std::string> names, uint64_t log_bytes) {
    registry_.Host<DocketActor>({.durable = true});
    sim::ClusterOptions options{.seed = GetParam(), .nodes = std::move(names), .on_disk = true};
    options.config.shards = 4;
    if (log_bytes == 1) options.node.replica.resident_bytes = 0;
    options.node.disk.log_bytes = log_bytes;
    cluster_ = std::make_unique<sim::Cluster>(options, registry_);
    client_ = &cluster_->AddClient("client");
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  void RestartAllAfter(const std::function<void(SimDisk&)>& damage) {
    cluster_->Run(absl::Seconds(4));
    for (const auto& name : cluster_->names()) cluster_->PowerOff(name, SimDiskAfter::kKeep);
    for (const auto& name : cluster_->names()) {
      damage(cluster_->world().disk(name));
      cluster_->Restart(name);
    }
    cluster_->Run(absl::Seconds(5));
  }
  // Returns the total of a docket, or the error.
  std::string TotalOf(int number) {
    auto total = DocketAt(absl::StrCat("docket", number)).Total().AsPromise();
    return cluster_->Await(total.then([](int64_t value) { return absl::StrCat(value); },
                                      [](kj::Exception&& e) { return Words(e); }));
  }
  std::string Notices() {
    std::string all;
    for (const Finding& finding : FindingsOf(Report())) all += finding.text;
    return all;
  }
  SalvageReport Ask(const SalvageRequest& request) {
    return cluster_->Await(Salvage(*client_, request));
  }
};

TEST_P(SalvageTest, AnImageThatIsDamagedEverywhereFailsOnlyItsActor) {
  Found(
      GetParam() % 2 == 0 ? std::vector<std::string>{"a"} : std::vector<std::string>{"a", "b", "c"},
      1);
  Place("docket", 40);
  cluster_->Run(absl::Seconds(2));
  Place("other", 40);  // Lets the marks pass the dockets.
  RestartAllAfter([](SimDisk& disk) {
    for (const auto& [key, value] : disk.record_store().contents()) {
      if (key.ends_with("docket7")) disk.record_store().Damage(key);
    }
  });
  EXPECT_THAT(TotalOf(7), HasSubstr("troupe salvage"));
  for (int i = 8; i < 40; ++i) EXPECT_EQ(TotalOf(i), absl::StrCat(i));
  EXPECT_THAT(Notices(), HasSubstr("up to Docket/docket7"));
  ExportedActors backup;
  EXPECT_ANY_THROW(backup.TakeFrom(*cluster_, *client_));

  RestartAllAfter([](SimDisk&) {});
  const SalvageReport listed = Ask({});
  ASSERT_EQ(listed.losses.size(), 1u);
  EXPECT_FALSE(listed.losses.begin()->second.is_given_up);
  EXPECT_THAT(TotalOf(7), HasSubstr("troupe salvage"));

  EXPECT_TRUE(Ask({.gives_up = true}).losses.begin()->second.is_given_up);
  EXPECT_EQ(TotalOf(7), "0");
  cluster_->Await(DocketAt("docket7").Place(70, 0));
  RestartAllAfter([](SimDisk&) {});
  EXPECT_EQ(TotalOf(7), "70");
  EXPECT_THAT(Notices(), Not(HasSubstr("salvage")));
  size_t left = 0;
  for (const auto& name : cluster_->names())
    left += cluster_->world().disk(name).record_store().left_stores();
  EXPECT_GE(left, 1u);
}

TEST_P(SalvageTest, ABlockOfASingleNodesLogStopsOnlyItsShard) {
  Found({"a"}, 32 << 20);
  for (int i = 0; i < 40; ++i) cluster_->Await(DocketAt(absl::StrCat("docket", i)).Place(i, 0));
  RestartAllAfter([](SimDisk& disk) {
    std::string& log = disk.log().files().rbegin()->second.bytes;
    log[log.find("docket7")] ^= 4;
  });
  const ShardId stopped = ShardOf(DocketId("docket7"), *cluster_->NewestMap());
  EXPECT_THAT(TotalOf(7), HasSubstr("troupe salvage"));
  EXPECT_THAT(Notices(), HasSubstr(absl::StrCat("shard ", stopped, " is stopped")));
  for (int i = 0; i < 40; ++i) {
    if (ShardOf(DocketId(absl::StrCat("docket", i)), *cluster_->NewestMap()) == stopped) continue;
    EXPECT_EQ(TotalOf(i), absl::StrCat(i));
  }
  const SalvageReport report = Ask({.gives_up = true});
  EXPECT_EQ(report.losses.size(), 1u);
  EXPECT_TRUE(report.losses.at(stopped).is_given_up && report.errors.empty());
  cluster_->PowerOff("a", SimDiskAfter::kKeep);
  cluster_->Restart("a");
  for (int i = 0; i < 40; ++i) EXPECT_EQ(TotalOf(i), absl::StrCat(i == 7 ? 0 : i));
}

INSTANTIATE_TEST_SUITE_P(Seeds, SalvageTest, ::testing::ValuesIn(SeedsOr(1, 4)));

}  // namespace
}  // namespace troupe
