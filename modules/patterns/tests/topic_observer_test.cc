// Tests of topics whose subscribers are observers (objects in client processes), also when a client
// is cut off for a while.
#include "topic_fixture.h"
#include "troupe/actors/client_access.h"
#include "troupe/patterns/topic.h"
#include "troupe/queries/queries.h"

namespace troupe {
namespace {

using ::testing::SizeIs;

TEST_P(TopicTest, AnObserverReadsWhileItIsSubscribed) {
  Begin();
  auto screen = client_->Observe<NewsScreen>();
  Publish();
  auto sub = cluster_->Await(Daily().Subscribe(screen));
  EXPECT_EQ(sub.next(), 2u);
  Publish(3);
  Publish();
  EXPECT_TRUE(cluster_->RunUntil([&] { return screen->numbers.size() == 4; }));
  EXPECT_EQ(screen->numbers, From(2, 5));
  EXPECT_EQ(sub.next(), 6u);
  sub = {};
  cluster_->Run(absl::Seconds(1));
  Publish();
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(screen->numbers, SizeIs(4));
}

TEST_P(TopicTest, ASubscriptionMayOutliveItsClient) {
  Begin();
  auto client = std::make_unique<Client>(ClientAccess(*client_).host(),
                                         ClientOptions{{cluster_->node("a").address()}});
  auto screen = client->Observe<NewsScreen>();
  auto sub = cluster_->Await(GetTopic<News>(*client, "daily").Subscribe(screen));
  client = nullptr;
  Publish();
  cluster_->Run(absl::Minutes(1));
  EXPECT_EQ(sub.next(), 1u);
}

TEST_P(TopicTest, AnObserverReadsOnceAndInOrderThroughKills) {
  Begin();
  Random random(GetParam());
  auto screen = client_->Observe<NewsScreen>();
  auto sub = cluster_->Await(Daily().Subscribe(screen));
  for (int kill = 0; kill < 6; ++kill) {
    std::vector<kj::Promise<uint64_t>> sent;
    for (int i = 0; i < 40; ++i) {
      sent.push_back(Daily()
                         .Publish([&](auto& all) { all.Item(++published_, "news"); })
                         .AsPromise()
                         .eagerlyEvaluate(nullptr));
    }
    cluster_->Run(absl::Microseconds(static_cast<int64_t>(random.Below(20000))));
    KillTopic();
    for (auto& one : sent) cluster_->Await(kj::mv(one));
  }
  EXPECT_TRUE(cluster_->RunUntil([&] { return screen->numbers.size() >= published_; }));
  EXPECT_EQ(screen->numbers, From(1, published_));
  EXPECT_EQ(sub.missed(), 0u);
}

TEST_P(TopicTest, AnObserverGoesOnWithTheLogAfterItsClientWasAway) {
  Begin({.messages_max = 50});
  auto& other = cluster_->AddClient("other");
  Connect(other);
  auto screen = other.Observe<NewsScreen>();
  auto sub = cluster_->Await(GetTopic<News>(other, "daily").Subscribe(screen));
  Publish();
  EXPECT_TRUE(cluster_->RunUntil([&] { return screen->numbers.size() == 1; }));
  cluster_->Isolate("other");
  for (int i = 0; i < 100; ++i) Publish();
  cluster_->Run(absl::Minutes(2));  // Its calls run out of time.
  cluster_->Heal();
  EXPECT_TRUE(cluster_->RunUntil([&] { return screen->numbers.size() == 51; }, absl::Minutes(2)));
  Publish();
  EXPECT_TRUE(cluster_->RunUntil([&] { return screen->numbers.size() == 52; }));
  auto expected = From(52, 102);
  expected.insert(expected.begin(), 1);
  EXPECT_EQ(screen->numbers, expected);
  EXPECT_EQ(sub.missed(), 50u);
  EXPECT_EQ(screen->missed, 50u);
}

TEST_P(TopicTest, ASlowObserverLagsAndThenMissesTheOldest) {
  Begin({.messages_max = 50});
  auto screen = client_->Observe<NewsScreen>();
  kj::Own<kj::PromiseFulfiller<void>> held;
  screen->on_item = [&] {
    auto paf = kj::newPromiseAndFulfiller<void>();
    held = kj::mv(paf.fulfiller);
    return kj::mv(paf.promise);
  };
  auto sub = cluster_->Await(Daily().Subscribe(screen));
  for (int i = 0; i < 100; ++i) Publish();
  screen->on_item = []() -> kj::Promise<void> { return kj::READY_NOW; };
  held->fulfill();
  EXPECT_TRUE(cluster_->RunUntil([&] { return sub.next() == 101; }));
  EXPECT_EQ(screen->numbers.front(), 1u);
  EXPECT_EQ(screen->numbers.back(), 100u);
  EXPECT_EQ(screen->numbers.size() + screen->missed, 100u);
  EXPECT_EQ(screen->missed, sub.missed());
}

TEST_P(TopicTest, AnotherSubscriptionGoesOnFromTheNumberOfTheFirst) {
  Begin();
  auto screen = client_->Observe<NewsScreen>();
  uint64_t next = 0;
  {
    auto sub = cluster_->Await(Daily().Subscribe(screen));
    Publish(3);
    EXPECT_TRUE(cluster_->RunUntil([&] { return screen->numbers.size() == 3; }));
    next = sub.next();
  }
  Publish(3);
  auto sub = cluster_->Await(Daily().Subscribe(screen, {.from = next}));
  Publish();
  EXPECT_TRUE(cluster_->RunUntil([&] { return screen->numbers.size() == 7; }));
  EXPECT_EQ(screen->numbers, From(1, 7));
}

TEST_P(TopicTest, AMessageComesWithTheAnswerToItsPublisher) {
  Begin();
  auto screen = client_->Observe<NewsScreen>();
  auto sub = cluster_->Await(Daily().Subscribe(screen));
  for (const int idle_ms : {30, 170, 70000, 30}) {
    cluster_->Run(absl::Milliseconds(idle_ms));
    Publish();
    cluster_->Run(absl::Milliseconds(2));
    EXPECT_EQ(screen->numbers, From(1, published_)) << idle_ms;
  }
}

TEST_P(TopicTest, WaitingReadersDelayNeitherCallsNorADrain) {
  Begin();
  std::vector<Observer<NewsScreen>> screens;
  std::vector<TopicSubscription> subs;
  for (int i = 0; i < 1100; ++i) {  // More than a lane or a mailbox holds.
    screens.push_back(client_->Observe<NewsScreen>());
    subs.push_back(cluster_->Await(Daily().Subscribe(screens.back())));
  }
  const absl::Time began = Now();
  Publish();
  const std::string node = cluster_->PrimaryOf(TopicId());
  cluster_->Leave(node);
  EXPECT_TRUE(cluster_->RunUntil([&] { return cluster_->PrimaryOf(TopicId()) != node; }));
  Publish();
  cluster_->Run(absl::Milliseconds(200));
  EXPECT_LT(Now() - began, absl::Seconds(2));
  for (auto& screen : screens) ASSERT_EQ(screen->numbers, From(1, 2));
}

TEST_P(TopicTest, AnObserverGoesOnAfterAnErasure) {
  Begin();
  auto screen = client_->Observe<NewsScreen>();
  auto sub = cluster_->Await(Daily().Subscribe(screen));
  Publish(3);
  cluster_->Await(ActorQueries(*client_).Erase(TopicId()));
  EXPECT_TRUE(cluster_->RunUntil([&] { return sub.next() == 1; }, absl::Milliseconds(100)));
  EXPECT_EQ(Publish(2), 1u);
  cluster_->Run(absl::Milliseconds(100));
  EXPECT_EQ(screen->numbers, From(1, 5));
}

TEST_P(TopicTest, AnObserverMayEndItsOwnSubscription) {
  Begin();
  auto screen = client_->Observe<NewsScreen>();
  auto sub = cluster_->Await(Daily().Subscribe(screen));
  screen->on_item = [&]() -> kj::Promise<void> {
    sub = {};
    return kj::READY_NOW;
  };
  Publish(3);
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(screen->numbers, SizeIs(1));
}

}  // namespace
}  // namespace troupe
