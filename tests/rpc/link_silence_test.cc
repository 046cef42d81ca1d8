// Tests of links on a network that silently drops everything. Such links must end within seconds,
// but links that are only slow or busy must not end.
#include "link_fixture.h"

namespace troupe {
namespace {

class LinkSilenceTest : public LinkTest {
 protected:
  ~LinkSilenceTest() noexcept override {}
  // Opens a link from the client, and starts both ends.
  void Connect(Role role = Role::kNode) {
    mine_.role = role;
    auto dialed = Dial(mine_);
    dialed_ = kj::mv(dialed.link);
    dialed_->Start(at_client_);
  }
  // Runs the world until both ends know that the link has ended. Returns how many seconds that
  // took.
  double SecondsToTheEnd() {
    const absl::Time start = world_.Now();
    const bool ended =
        world_.RunUntil([&] { return at_client_.end && at_server_.end; }, absl::Minutes(2));
    EXPECT_TRUE(ended);
    EXPECT_EQ(at_client_.end, LinkEnd::kSilent) << at_client_.detail;
    EXPECT_EQ(at_server_.end, LinkEnd::kSilent) << at_server_.detail;
    return absl::ToDoubleSeconds(world_.Now() - start);
  }

  Introduction mine_ = Of("client", 2);
  Recorder at_client_;
  kj::Own<Link> dialed_;
};

TEST_F(LinkSilenceTest, OfAForgottenConnectionIsNoticedSoonAfterTheNextFrame) {
  Connect();
  world_.RunFor(absl::Minutes(1));
  world_.ForgetConnections("client", "server");
  SendFrame(*dialed_, "call", 10);
  EXPECT_TRUE(world_.RunUntil([&] { return at_client_.end.has_value(); }, absl::Seconds(1.7)));
}

TEST_F(LinkSilenceTest, IsNoticedByWhoWaitsForAnAnswer) {
  Connect();
  world_.RunFor(absl::Minutes(1));
  SendFrame(*dialed_, "call", 10);
  world_.RunFor(absl::Milliseconds(50));
  world_.ForgetConnections("client", "server");
  EXPECT_TRUE(world_.RunUntil([&] { return at_client_.end.has_value(); }, absl::Seconds(2)));
}

TEST_F(LinkSilenceTest, IsNoticedByBothSidesThoughNeitherSends) {
  Connect();
  world_.RunFor(absl::Minutes(1));
  world_.ForgetConnections("client", "server");
  EXPECT_LT(SecondsToTheEnd(), 8);
}

TEST_F(LinkSilenceTest, OfOneDirectionIsNoticedByBothSides) {
  for (const char* from : {"client", "server"}) {
    at_client_ = at_server_ = Recorder();
    Connect();
    world_.ForgetConnections(from, from == std::string("client") ? "server" : "client",
                             SimWays::kOne);
    SendFrame(*dialed_, "call", 10);
    EXPECT_LT(SecondsToTheEnd(), 8) << from;
  }
}

TEST_F(LinkSilenceTest, HalfWayThroughALargeFrameIsNoticedByBothSides) {
  Connect();
  SendFrame(*dialed_, "large", 1 << 20);
  world_.RunFor(absl::Milliseconds(5));
  ASSERT_TRUE(at_server_.sizes.empty());
  world_.ForgetConnections("client", "server");
  EXPECT_LT(SecondsToTheEnd(), 3);
}

TEST_F(LinkSilenceTest, IsNotWhatALargeFrameOnASlowNetworkIs) {
  world_.SetDefaultLink({absl::Milliseconds(200), absl::Milliseconds(200)});
  Connect();
  const absl::Time start = world_.Now();
  SendFrame(*dialed_, "large", 1 << 20);
  EXPECT_TRUE(world_.RunUntil([&] { return !at_server_.sizes.empty(); }, absl::Minutes(1)));
  // Sending the frame takes longer than the time limit for a silent link.
  EXPECT_GT(world_.Now() - start, absl::Seconds(8));
  EXPECT_FALSE(at_client_.end || at_server_.end);
}

TEST_F(LinkSilenceTest, OfAProcessThatIsHeldUpIsForgiven) {
  Connect();
  SendFrame(*dialed_, "before", 1);
  world_.Pause("server");
  SendFrame(*dialed_, "meanwhile", 1);
  world_.RunFor(absl::Seconds(4));
  world_.Resume("server");
  world_.Pause("client");
  world_.RunFor(absl::Seconds(4));
  world_.Resume("client");
  world_.RunFor(absl::Seconds(10));
  EXPECT_FALSE(at_client_.end || at_server_.end) << at_client_.detail << at_server_.detail;
  EXPECT_EQ(at_server_.names, (std::vector<std::string>{"before", "meanwhile"}));
}

TEST_F(LinkSilenceTest, OfAProgramThatDoesOtherThingsBetweenItsCallsIsForgiven) {
  Connect(Role::kClient);
  world_.Pause("client");
  world_.RunFor(absl::Seconds(50));
  world_.Resume("client");
  world_.RunFor(absl::Seconds(10));
  EXPECT_FALSE(at_client_.end || at_server_.end) << at_client_.detail << at_server_.detail;
}

TEST_F(LinkSilenceTest, OfAProcessThatIsStoppedEndsTheLink) {
  Connect();
  world_.Pause("server");
  EXPECT_TRUE(world_.RunUntil([&] { return at_client_.end.has_value(); }, absl::Seconds(12)));
  EXPECT_EQ(at_client_.end, LinkEnd::kSilent);
}

TEST_F(LinkSilenceTest, CostsAnIdleLinkLittle) {
  Connect();
  world_.RunFor(absl::Seconds(20));
  const uint64_t before = accepted_->stream().bytes_read();
  world_.RunFor(absl::Minutes(1));
  const uint64_t signs = (accepted_->stream().bytes_read() - before) / 40;
  EXPECT_GT(signs, 10u);
  EXPECT_LT(signs, 20u);
}

TEST_F(LinkSilenceTest, DoesNotComeOfBothSidesSendingMoreThanTheyMayBuffer) {
  Connect();
  for (int i = 0; i < 4; ++i) {
    SendFrame(*dialed_, "there", 1 << 20);
    SendFrame(*accepted_, "back", 1 << 20);
  }
  EXPECT_TRUE(
      world_.RunUntil([&] { return at_server_.sizes.size() == 4 && at_client_.sizes.size() == 4; },
                      absl::Minutes(1)));
}

TEST_F(LinkSilenceTest, MakesAPoolDialAgain) {
  PoolWatcher watcher;
  LinkPool pool(
      client_.control(), LinkKind::kData, 0, [] { return Of("client", 2); }, watcher);
  pool.Want("server", Address(), 0);
  world_.RunFor(absl::Seconds(1));
  ASSERT_EQ(watcher.ups, 1);
  world_.ForgetConnections("client", "server");
  SendFrame(*pool.Find("server"), "call", 10);
  world_.RunFor(absl::Seconds(2));
  EXPECT_EQ(watcher.ups, 2);
  ASSERT_EQ(watcher.losses.size(), 1u);
  EXPECT_EQ(watcher.losses[0].end, LinkEnd::kSilent);
}

}  // namespace
}  // namespace troupe
