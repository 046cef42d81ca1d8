// TopicFeeds: each reader gets each message once and in order, or is told of the gap.
#include "troupe/http/feeds/topic_feeds.h"
#include "troupe/actors/client_access.h"

#include <deque>

#include "topic_fixture.h"
#include "troupe/http/feeds/topic_events.h"
#include "troupe/patterns/topics/topic_message.h"
#include "troupe/queries/queries.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

struct FeedReader {
  std::unique_ptr<TopicCursor> cursor;
  TopicPlace place;
  std::vector<uint64_t> numbers, gaps;
  std::string error;
  bool stalls = false;

  void Pull() {
    while (const auto event = stalls ? std::nullopt : cursor->Next()) {
      place = event->place;
      if (event->kind == TopicEvent::Kind::kFailed) error = Words(*event->error);
      if (event->kind == TopicEvent::Kind::kMissed) gaps.push_back(event->missed);
      if (event->kind != TopicEvent::Kind::kMessage) continue;
      numbers.push_back(std::stoull(std::string(event->json.substr(event->json.find(':') + 1))));
    }
  }
};

class TopicFeedsTest : public TopicTest {
 protected:
  void Open(size_t bytes_max = TopicFeeds::kBytesMax) {
    registry_.Know<News>();
    calls_.emplace(
        ClientAccess(*client_).Origin(), [this] { return ClientAccess(*client_).map(); },
        &registry_);
    language_ = cluster_->Await(calls_->SchemaOf(capnp::typeId<News>()));
    feeds_.emplace(ClientAccess(*client_).host(), *calls_, bytes_max);
  }
  FeedReader& Join(TopicPlace from = {}, const std::string& topic = "daily") {
    FeedReader& reader = readers_.emplace_back();
    reader.cursor =
        feeds_->Follow(capnp::typeId<News>(), language_, topic, from, [&reader] { reader.Pull(); });
    reader.Pull();
    return reader;
  }
  void Settle() { cluster_->Run(absl::Milliseconds(500)); }

  std::optional<JsonCalls> calls_;
  JsonCalls::SharedSchema language_;
  std::optional<TopicFeeds> feeds_;
  std::deque<FeedReader> readers_;
};

TEST_P(TopicFeedsTest, AFullWorkerTakesReadersOnlyForItsTopics) {
  Begin();
  Open();
  feeds_.emplace(ClientAccess(*client_).host(), *calls_, TopicFeeds::kBytesMax, 1);
  Join();
  EXPECT_THAT(ErrorOf(kj::evalLater([&] { Join({}, "weekly"); })),
              HasSubstr("this node reads too many topics; subscribe later"));
  FeedReader& second = Join();
  Settle();
  Publish();
  Settle();
  EXPECT_THAT(second.numbers, ElementsAre(1));
}

TEST_P(TopicFeedsTest, ThousandsWhoComeWithAnyPlacesCostFewReads) {
  Begin({.messages_max = 100});
  Open();
  FeedReader& first = Join();
  Settle();
  for (int i = 0; i < 3; ++i) Publish(50);
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(feeds_->counts().bytes, 0u);
  const uint64_t log = first.place.log, reads = feeds_->counts().reads;
  for (uint64_t i = 0; i < 2000; ++i) Join({log, 150 - i % 100});
  FeedReader &old = Join({log, 11}), &ahead = Join({log, UINT64_MAX}), &alien = Join({7, 60});
  Settle();
  EXPECT_LE(feeds_->counts().reads - reads, 2u);
  Publish();
  Settle();
  EXPECT_EQ(first.numbers, From(1, 151));
  for (uint64_t i = 0; i < 2000; ++i) ASSERT_EQ(readers_[i + 1].numbers, From(150 - i % 100, 151));
  EXPECT_THAT(old.gaps, ElementsAre(40));
  EXPECT_EQ(old.numbers, From(51, 151));
  EXPECT_THAT(ahead.gaps, ElementsAre(0));
  EXPECT_THAT(ahead.numbers, ElementsAre(151));
  EXPECT_THAT(alien.gaps, ElementsAre(0));
  EXPECT_EQ(alien.numbers, From(51, 151));
}

TEST_P(TopicFeedsTest, APlaceThatTheFeedHasNotReachedIsNoGap) {
  Begin();
  Open();
  FeedReader& first = Join({0, 1});
  Publish();
  Settle();
  Client& other = cluster_->AddClient("other");
  cluster_->Isolate("client");
  cluster_->Await(
      GetTopic<News>(other, "daily").Publish([&](auto& all) { all.Item(++published_, ""); }));
  FeedReader &ahead = Join({first.place.log, 3}), &fresh = Join();
  cluster_->Heal();
  ASSERT_TRUE(cluster_->RunUntil([&] { return fresh.place.next != 0; }));
  Publish();
  Settle();
  EXPECT_THAT(ahead.gaps, IsEmpty());
  EXPECT_THAT(ahead.numbers, ElementsAre(3));
  EXPECT_THAT(fresh.numbers, ElementsAre(3));
}

TEST_P(TopicFeedsTest, SlowReadersLoseNothingThroughKillsAndTakeNoMemory) {
  Begin();
  Open(2000);
  Random random(GetParam());
  for (int i = 0; i < 20; ++i) Join({0, 1});
  for (int round = 1; round <= 40; ++round) {
    for (FeedReader& reader : readers_) {
      reader.stalls = round < 40 && random.Below(4) != 0;
      reader.Pull();
    }
    auto sent = Daily().Publish([&](auto& all) {
      for (int i = 0; i < 50; ++i) all.Item(++published_, "news");
    });
    cluster_->Run(absl::Microseconds(random.Below(2000)));
    if (round % 10 == 5) KillTopic();
    cluster_->Await(kj::mv(sent));
  }
  Settle();
  Publish();
  Settle();
  EXPECT_LT(feeds_->counts().bytes, 3000u);
  for (const FeedReader& reader : readers_) EXPECT_EQ(reader.numbers, From(1, published_));
}

TEST_P(TopicFeedsTest, IdleFeedsStoreNothingAndEndWithTheirReaders) {
  Begin();
  Open();
  for (int i = 0; i < 300; ++i) Join({}, std::to_string(i));
  FeedReader& reader = Join();
  cluster_->Run(absl::Seconds(70));
  EXPECT_EQ(cluster_->Await(ActorQueries(*client_).Count<schema::Topic>()), 0u);
  Publish();
  Settle();
  EXPECT_THAT(reader.numbers, ElementsAre(1));
  EXPECT_THAT(reader.gaps, IsEmpty());
  readers_.clear();
  for (int i = 0; i < 2000 && feeds_->counts().feeds > 300; ++i)
    cluster_->Run(absl::Milliseconds(1));
  EXPECT_GT(feeds_->counts().feeds, 0u) << "other work goes between";
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(feeds_->counts().feeds, 0u);
}

TEST_P(TopicFeedsTest, AnErasureAndAMessageThatDoesNotFitAreGaps) {
  Begin();
  Open();
  FeedReader& reader = Join({0, 1});
  capnp::MallocMessageBuilder params;
  params.getRoot<capnp::AnyPointer>().setAs<capnp::Text>("no struct");
  auto request = client_->Get<schema::Topic>(TopicId().key).publishRequest();
  WriteMessage({capnp::typeId<News>(), 0, Payload::Of(params)}, request.initMessages(1)[0]);
  cluster_->Await(request.send().ignoreResult());
  Publish();
  Settle();
  cluster_->Await(ActorQueries(*client_).Erase(TopicId()));
  Publish(5);
  Settle();
  EXPECT_THAT(reader.gaps, ElementsAre(1, 0));
  EXPECT_EQ(reader.numbers, From(1, 6));
}

TEST_P(TopicFeedsTest, AReaderLearnsThatNobodyHostsTopics) {
  Start(nodes_);
  Connect(*client_);
  Open();
  FeedReader& reader = Join();
  Settle();
  EXPECT_THAT(reader.error, HasSubstr("no actors of type"));
}

TEST_P(TopicFeedsTest, EventsEndWhenTheirReaderLosesItsRight) {
  Begin();
  Open();
  bool allowed = true;
  TopicEvents events(ClientAccess(*client_).host(), [&]() -> kj::Promise<void> {
    if (allowed) return kj::READY_NOW;
    return Failed("not allowed");
  });
  cluster_->Await(events.Begin([this](std::function<void()> wake) {
    return feeds_->Follow(capnp::typeId<News>(), language_, "daily", {}, wake);
  }));
  EXPECT_EQ(cluster_->Await(events.Next()), "id: 0-0\n\n");
  Publish();
  EXPECT_THAT(cluster_->Await(events.Next()), HasSubstr("-1\nevent: item\ndata: {\"number\":1,"));
  allowed = false;
  EXPECT_EQ(cluster_->Await(events.Next(), absl::Seconds(16)), ":\n\n");
  Publish();
  EXPECT_EQ(ErrorOf(events.Next().ignoreResult()), "not allowed");
}

INSTANTIATE_TEST_SUITE_P(Seeds, TopicFeedsTest, ::testing::Range<uint64_t>(1, 4));

}  // namespace
}  // namespace troupe
