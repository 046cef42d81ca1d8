// Tests of the busiest and largest actors and the slowest methods in the status.
#include "docket_fixture.h"
#include "seeds.h"
#include "troupe/ops/status/top_screen.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using enum TopEntry::Kind;

class TopTest : public DocketFixture {};

TEST_P(TopTest, NamesTheBusiestAndLargestActorsAndTheSlowestMethods) {
  Begin();
  Place("small", 50);
  Place("long", 1, 20'000);
  cluster_->Await(DocketAt("many rows").Fill(1000));
  ErrorOf(ClerkAt("x").WithDeadline(absl::Seconds(1)).Doze(1).AsPromise());
  ClusterFixture::Traffic traffic;
  Drive(traffic, "hot");  // Nearly 100 calls a second.
  for (int i = 0; i < 5; ++i) {
    Report();
    cluster_->Run(absl::Seconds(1));
  }
  const StatusReport report = Report();
  EXPECT_EQ(report.TopOf(kBusiest).at(0).name, "Counter/hot");
  EXPECT_NEAR(report.TopOf(kBusiest).at(0).value, 80, 20);
  EXPECT_EQ(report.TopOf(kLargest).size(), 5u);
  EXPECT_EQ(report.TopOf(kLargest).at(0).name, "Docket/many rows");
  EXPECT_EQ(report.TopOf(kSlowest).at(0).name, "Clerk.doze");
  EXPECT_THAT(ToScreen(report, {}, {}, {}, {}), HasSubstr("rows, 20 kB Docket/long0"));
  EXPECT_THAT(ToJson(report), HasSubstr(R"("slowest":[{"method":"Clerk.doze","longest_ms":9)"));

  StopAndCheck(traffic);
  cluster_->Run(absl::Seconds(15));
  for (const NodeRow& node : Report().nodes) EXPECT_TRUE(node.answer.top.empty());
}

TEST_P(TopTest, SamplesFindOneBusyActorAmongMany) {
  Begin({}, /*shards=*/1);
  for (int round = 0; round < 50; ++round) {
    kj::Vector<kj::Promise<int64_t>> calls;
    for (int i = 0; i < 400; ++i)
      calls.add(DocketAt(i % 4 == 0 ? "hot" : absl::StrCat(i)).Total().AsPromise());
    cluster_->Run(absl::Milliseconds(100));
  }
  const TopEntry busiest = Report().TopOf(kBusiest).at(0);
  EXPECT_EQ(busiest.name, "Docket/hot");
  EXPECT_NEAR(busiest.value, 1000, 200);
}

INSTANTIATE_TEST_SUITE_P(Seeds, TopTest, ::testing::ValuesIn(SeedsOr(1, 2)));

}  // namespace
}  // namespace troupe
