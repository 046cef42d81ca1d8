// Tests of LinkPool: it never dials the same node twice at the same time.
#include "link_fixture.h"

namespace troupe {
namespace {

class LinkPoolTest : public LinkTest {
 protected:
  ~LinkPoolTest() noexcept override {}
  int dials_ = 0;
  PoolWatcher watcher_;
  LinkPool pool_{client_.control(), LinkKind::kData, 0,
                 [this] {
                   ++dials_;
                   return Of("client", 2);
                 },
                 watcher_};
};

// The pool must not dial a node twice at the same time. The second link would silently replace the
// first link, and calls sent on the first link would never be answered.
TEST_F(LinkPoolTest, WhoHurriesItDoesNotBeginASecondDialBesideOneThatIsUnderWay) {
  world_.Refuse("client", "server");
  pool_.Want("server", Address(), 1);
  ASSERT_TRUE(world_.RunUntil([&] { return !watcher_.losses.empty(); }, absl::Seconds(5)));
  world_.Allow("client", "server");
  dials_ = 0;
  ASSERT_TRUE(world_.RunUntil([&] { return dials_ == 1; }, absl::Seconds(5)));
  pool_.Hurry("server");
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(dials_, 1);
  EXPECT_EQ(watcher_.ups, 1);
}

TEST_F(LinkPoolTest, IsNotHurriedToANodeThatKeepsRefusingIt) {
  pool_.Want("another", Address(), 1);
  for (int i = 0; i < 500; ++i) {
    pool_.Hurry("another");
    world_.RunFor(absl::Milliseconds(20));
  }
  EXPECT_LT(dials_, 30);
  ours_ = Of("another", 1);
  world_.RunFor(absl::Seconds(2));
  EXPECT_EQ(watcher_.ups, 1);
}

}  // namespace
}  // namespace troupe
