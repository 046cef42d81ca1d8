// Tests of links: who may connect, what ends a link, and that frames arrive complete, in order and
// in time.
#include "troupe/rpc/link.h"

#include <gmock/gmock.h>

#include "link_fixture.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

TEST_F(LinkTest, BothSidesLearnWhoTheOtherIs) {
  auto mine = Of("client", 2);
  mine.boot = 17;
  auto dialed = Dial(mine);
  ASSERT_NE(dialed.link.get(), nullptr) << dialed.detail;
  EXPECT_EQ(dialed.link->peer().node, "server");
  EXPECT_EQ(accepted_->peer().node, "client");
  EXPECT_EQ(accepted_->peer().boot, 17u);
  EXPECT_EQ(greeting_->link_kind, LinkKind::kData);
  EXPECT_EQ(greeting_->worker, 3);
}

TEST_F(LinkTest, FramesArriveWholeAndInOrderWhateverTheirSize) {
  auto dialed = Dial(Of("client", 2));
  const std::vector<size_t> sizes = {0, 1, 1000, 100'000, 3, 8191, 8192, 8193, 0};
  for (size_t size : sizes) SendFrame(*dialed.link, absl::StrCat(size), size);
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(at_server_.sizes, sizes);
}

TEST_F(LinkTest, TimeSpentUnderWayIsCounted) {
  auto dialed = Dial(Of("client", 2));
  SendFrame(*dialed.link, "first", 0);
  world_.RunFor(absl::Milliseconds(100));
  world_.Partition("client", "server");
  SendFrame(*dialed.link, "late", 0);
  world_.RunFor(absl::Milliseconds(700));
  world_.HealAll();
  world_.RunFor(absl::Seconds(5));
  ASSERT_EQ(at_server_.transits.size(), 2u);
  EXPECT_LT(at_server_.transits[0], absl::Milliseconds(5));
  EXPECT_GE(at_server_.transits[1], absl::Milliseconds(690));
}

TEST_F(LinkTest, AnotherClustersNameIsRefusedWithBothNames) {
  auto mine = Of("client", 2);
  mine.cluster_name = "other";
  auto dialed = Dial(mine);
  EXPECT_EQ(dialed.link.get(), nullptr);
  EXPECT_EQ(dialed.refused, wire::Refusal::Reason::CLUSTER_NAME);
  EXPECT_THAT(dialed.detail, HasSubstr("\"troupe\""));
  EXPECT_THAT(dialed.detail, HasSubstr("\"other\""));
  EXPECT_EQ(refused_, dialed.detail);
}

TEST_F(LinkTest, AnotherClustersIdIsRefused) {
  ours_.cluster = {5, 5};
  auto mine = Of("client", 2);
  mine.cluster = {6, 6};
  EXPECT_EQ(Dial(mine).refused, wire::Refusal::Reason::CLUSTER_ID);
}

TEST_F(LinkTest, AnOlderGenerationIsRefused) {
  ours_.generation = 2;
  auto mine = Of("client", 2);
  mine.generation = 1;
  EXPECT_EQ(Dial(mine).refused, wire::Refusal::Reason::GENERATION);
}

TEST_F(LinkTest, AnotherNodeThanTheOneMeantRefuses) {
  auto mine = Of("client", 2);
  mine.target = "elsewhere";
  EXPECT_EQ(Dial(mine).refused, wire::Refusal::Reason::WRONG_TARGET);
}

TEST_F(LinkTest, ANodeThatDialsItselfIsTold) {
  EXPECT_EQ(Dial(Of("server", 1)).refused, wire::Refusal::Reason::OWN_ADDRESS);
}

TEST_F(LinkTest, HasTheHighestVersionThatBothSidesSpeak) {
  ours_.versions = {2, 5};
  auto mine = Of("client", 2);
  for (const auto& [versions, agreed] : {std::pair(LinkVersions{1, 3}, 3), {{5, 9}, 5}}) {
    mine.versions = versions;
    auto dialed = Dial(mine);
    ASSERT_NE(dialed.link.get(), nullptr) << dialed.detail;
    EXPECT_EQ(dialed.link->version(), agreed);
    EXPECT_EQ(accepted_->version(), agreed);
  }
}

TEST_F(LinkTest, IsRefusedWithoutACommonVersion) {
  ours_.versions = {2, 5};
  auto mine = Of("client", 2);
  for (const LinkVersions versions : {LinkVersions{1, 1}, {0, 4}, {6, 7}}) {
    mine.versions = versions;
    EXPECT_EQ(Dial(mine).refused, wire::Refusal::Reason::VERSION);
  }
  EXPECT_THAT(refused_, HasSubstr("versions 2 to 5, and client speaks 6 to 7"));
}

TEST_F(LinkTest, RandomBytesAreTakenForAnotherProtocolAndHarmNothing) {
  kj::Own<kj::AsyncIoStream> stream;
  auto dialing = client_.control()
                     .network()
                     .Dial(Address(), absl::Seconds(1))
                     .then([&](Dialed&& dialed) {
                       stream = kj::mv(dialed.stream);
                       return stream->write("GET / HTTP/1.1\r\n\r\n", 18);
                     })
                     .eagerlyEvaluate(nullptr);
  world_.RunFor(absl::Seconds(1));
  ASSERT_TRUE(greeting_.has_value());
  EXPECT_EQ(greeting_->kind, Greeting::Kind::kOther);
  EXPECT_EQ(greeting_->first_bytes, "GET / HT");
  EXPECT_NE(Dial(Of("client", 2)).link.get(), nullptr);
}

TEST_F(LinkTest, AHalfOpenPeerIsDroppedInTime) {
  kj::Own<kj::AsyncIoStream> stream;
  auto dialing = client_.control()
                     .network()
                     .Dial(Address(), absl::Seconds(1))
                     .then([&](Dialed&& dialed) { stream = kj::mv(dialed.stream); })
                     .eagerlyEvaluate(nullptr);
  world_.RunFor(absl::Seconds(6));
  EXPECT_FALSE(refused_.empty());
}

TEST_F(LinkTest, AFrameOverTheSizeLimitEndsTheLink) {
  auto dialed = Dial(Of("client", 2));
  const uint32_t prefix[4] = {1, 0x7fffffff, kTestKind, 0};
  dialed.link->stream().SendPreamble({reinterpret_cast<const kj::byte*>(prefix), sizeof prefix});
  world_.RunFor(absl::Seconds(1));
  ASSERT_TRUE(at_server_.end.has_value());
  EXPECT_EQ(*at_server_.end, LinkEnd::kMalformed);
  EXPECT_THAT(at_server_.detail, HasSubstr("size limit"));
}

TEST_F(LinkTest, NoMoreThanAHelloIsBufferedOfAStranger) {
  Introduction long_name = Of("client", 2);
  long_name.node.assign(kHelloBytesMax, 'n');
  EXPECT_EQ(Dial(long_name).link.get(), nullptr);
  EXPECT_THAT(refused_, HasSubstr("over the size limit"));
}

TEST_F(LinkTest, GarbageInsteadOfAFrameEndsTheLink) {
  auto dialed = Dial(Of("client", 2));
  std::vector<kj::byte> garbage(4096);
  for (size_t i = 0; i < garbage.size(); ++i) garbage[i] = static_cast<kj::byte>(i * 37 + 11);
  dialed.link->stream().SendPreamble({garbage.data(), garbage.size()});
  world_.RunFor(absl::Seconds(1));
  ASSERT_TRUE(at_server_.end.has_value());
  EXPECT_EQ(*at_server_.end, LinkEnd::kMalformed);
}

TEST_F(LinkTest, TheEndOfThePeerIsTold) {
  auto dialed = Dial(Of("client", 2));
  dialed.link = nullptr;
  world_.RunFor(absl::Seconds(1));
  ASSERT_TRUE(at_server_.end.has_value());
  EXPECT_EQ(*at_server_.end, LinkEnd::kClosed);
}

// ---- LinkPool

TEST_F(LinkTest, APoolDialsAgainUntilThePeerIsThere) {
  listener_ = {};
  tasks_ = nullptr;
  PoolWatcher watcher;
  LinkPool pool(
      client_.control(), LinkKind::kData, 0, [] { return Of("client", 2); }, watcher);
  pool.Want("server", Address(), 0);
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(watcher.ups, 0);
  ASSERT_GE(watcher.losses.size(), 3u);
  EXPECT_EQ(watcher.losses[0].dial, DialOutcome::kRefused);
  listener_ = std::move(server_.control().network().Listen(Address())).value();
  tasks_ = AcceptLoop().eagerlyEvaluate([](kj::Exception&&) {});
  world_.RunFor(absl::Seconds(3));
  EXPECT_EQ(watcher.ups, 1);
  EXPECT_NE(pool.Find("server"), nullptr);
  pool.Forget("server");
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(pool.Find("server"), nullptr);
  EXPECT_TRUE(at_server_.end.has_value());
}

TEST_F(LinkTest, APoolReplacesALinkThatBroke) {
  PoolWatcher watcher;
  LinkPool pool(
      client_.control(), LinkKind::kData, 0, [] { return Of("client", 2); }, watcher);
  pool.Want("server", Address(), 0);
  world_.RunFor(absl::Seconds(1));
  ASSERT_EQ(watcher.ups, 1);
  world_.ResetConnections("client", "server");
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(watcher.ups, 2);
  ASSERT_EQ(watcher.losses.size(), 1u);
  EXPECT_TRUE(watcher.losses[0].was_up);
  EXPECT_EQ(watcher.losses[0].end, LinkEnd::kReset);
}

TEST_F(LinkTest, APoolTellsWhenItReplacesALinkForANewerRun) {
  PoolWatcher watcher;
  LinkPool pool(
      client_.control(), LinkKind::kData, 0, [] { return Of("client", 2); }, watcher);
  pool.Want("server", Address(), 7);
  world_.RunFor(absl::Seconds(1));
  ASSERT_EQ(watcher.ups, 1);
  pool.Want("server", Address(), 8);
  ASSERT_EQ(watcher.losses.size(), 1u);
  EXPECT_TRUE(watcher.losses[0].replaced);
  world_.RunFor(absl::Seconds(1));
  EXPECT_EQ(watcher.ups, 2);
}

}  // namespace
}  // namespace troupe
