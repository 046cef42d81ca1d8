// Tests of topics with a subscribed actor that is far behind: it misses nothing, it slows the
// publishers, and no cycle of publishers and subscribers stops them for good.
#include "topic_fixture.h"
#include "troupe/patterns/topics/subscriber_list.h"
#include "troupe/patterns/topics/topic_window.h"
#include "troupe/runtime/fail.h"
#include "troupe/transactions/transaction.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::SizeIs;

constexpr uint32_t kBacklog = 100;  // Small messages.
constexpr uint32_t kUntilHeldUp = TopicWindow::kCalls + kBacklog;
constexpr TopicOptions kSmall = {.backlog_bytes = kBacklog * 512, .messages_max = 500};

class TopicBacklogTest : public TopicTest {
 protected:
  std::string Try(auto task) { return ErrorOf(kj::mv(task).AsPromise().ignoreResult()); }
  std::string Try(Task<void> task) { return ErrorOf(kj::mv(task).AsPromise()); }
  std::string TryToPublish() {
    return Try(Daily().Publish([](auto& all) { all.Item(0, ""); }));
  }
  Editor::Ref Ed(const std::string& key = "ed") { return client_->Get<Editor>(key); }
  void Block(const std::string& reader) { office_.overloaded[reader] = 1000000000; }
  void Slow(const std::string& reader, absl::Duration for_each) {
    office_.reactions[reader] = [for_each](ActorContext& context, std::string) {
      return context.Sleep(for_each);
    };
  }
  // The reader answers each item that an editor has printed with two items in `topic`.
  enum class Echo { kTold, kAwaited };
  void Echoes(const std::string& reader, const std::string& topic, Echo how) {
    office_.reactions[reader] = [topic, how](ActorContext& context, std::string text) {
      if (text != "printed") return Task<void>(kj::READY_NOW);
      const auto say = [](auto& all) {
        for (int i = 0; i < 2; ++i) all.Item(0, "echo");
      };
      if (how == Echo::kAwaited)
        return Task<void>(GetTopic<News>(context, topic).Publish(say).AsPromise().ignoreResult());
      GetTopic<News>(context, topic).Tell(say);
      return Task<void>(kj::READY_NOW);
    };
  }
  // Sends so many calls at once that they are under way before any backpressure is.
  void Burst(const std::string& topic, int calls, uint32_t items) {
    std::vector<Task<uint64_t>> open;
    for (int i = 0; i < calls; ++i) open.push_back(Ed(topic).Print(topic, items, false));
    for (auto& call : open) (void)Try(kj::mv(call));
  }
  uint64_t Printed(const std::string& editor) { return cluster_->Await(Ed(editor).Printed()); }
  struct Log {
    uint64_t first, next, bytes;
  };
  Log LookAtLog() {
    auto look = client_->Get<schema::Topic>(TopicId().key).lookRequest().send();
    return cluster_->Await(look.then([](auto&& log) {
      return Log{log.getFirst(), log.getNext(), log.getBytes()};
    }));
  }
};

TEST_P(TopicBacklogTest, ASlowSubscriberMissesNothingThroughKills) {
  Begin({.backlog_bytes = kBacklog * 512,
         .messages_max = 20,
         .age_max = absl::Seconds(2),
         .lasting_bytes = 2000,
         .burst_age = absl::ZeroDuration()});
  Random random(GetParam());
  Follow("ann");
  Follow("slow");
  Slow("slow", absl::Milliseconds(20));
  int refused = 0;
  for (int round = 1; round <= 200; ++round) {
    refused += Try(Ed().Print("daily", 20, false)) != "no error";
    cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(100))));
    if (round % 40 != 0) continue;
    const auto node =
        round % 80 == 0 ? cluster_->names()[random.Below(3)] : cluster_->PrimaryOf(TopicId());
    cluster_->Kill(node);
    cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(1500))));
    cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  const uint64_t printed = Printed("ed");
  EXPECT_GT(refused, 0);
  EXPECT_GT(printed, 2 * kUntilHeldUp);
  for (const char* reader : {"ann", "slow"}) {
    EXPECT_TRUE(Comes(reader, printed, absl::Minutes(2))) << reader;
    EXPECT_EQ(Seen(reader).numbers, From(1, printed)) << reader;
    EXPECT_EQ(Seen(reader).missed, 0u);
  }
  cluster_->Run(absl::Seconds(3));
  EXPECT_EQ(LookAtLog().bytes, 0u) << "They were too old long ago";
}

TEST_P(TopicBacklogTest, TheBackpressureReachesEachFirstSenderAndNobodyElse) {
  Begin(kSmall);
  Follow("slow");
  Block("slow");
  Publish(kUntilHeldUp + 10);  // A few more pass a full window.
  KillTopic();                 // The new primary finds the backlog by itself.
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(Try(Ed().Print("daily", 1, false)), HasSubstr("too many wait for Topic/daily"));
  EXPECT_THAT(Try(Ed().Ask("daily")), HasSubstr("too many wait for Topic/daily"));
  EXPECT_THAT(TryToPublish(), HasSubstr("topic daily takes no messages now: a subscriber is 1"));
  // The first order shows that the printer feeds the backlog.
  EXPECT_EQ(Try(Ed().Order("printer", "daily")), "no error");
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(Try(Ed().Order("printer", "daily")), HasSubstr("too many wait for Editor/printer"));
  EXPECT_EQ(Try(Ed().Print("weekly", 1, false)), "no error");
  office_.overloaded.clear();
  EXPECT_TRUE(Comes("slow", published_ + 1));
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Try(Ed().Order("printer", "daily")), "no error");
  EXPECT_EQ(TryToPublish(), "no error");
}

TEST_P(TopicBacklogTest, OneWayMessagesWaitWhileTheTopicIsFlooded) {
  Begin(kSmall);
  Follow("slow");
  Block("slow");
  Burst("daily", 20, 50);
  const uint64_t printed = Printed("daily");
  ASSERT_GT(printed, 5 * kBacklog);
  KillTopic();
  cluster_->Run(absl::Seconds(10));
  EXPECT_LE(LookAtLog().next, TopicWindow::kCalls + 2 * kBacklog + 60);
  office_.overloaded.clear();
  EXPECT_TRUE(Comes("slow", printed));
  EXPECT_EQ(Seen("slow").numbers, From(1, printed));
}

TEST_P(TopicBacklogTest, StatusNamesTheSubscriberAndAnOperatorRemovesIt) {
  Begin(kSmall);
  Follow("ann");
  Follow("slow");
  Block("slow");
  Publish(kUntilHeldUp);
  ASSERT_TRUE(Comes("ann", kUntilHeldUp));
  EXPECT_THAT(StatusText(),
              ::testing::ContainsRegex("Topic/daily@[0-9a-f]* slows its publishers, because its "
                                       "subscriber Reader/slow is 100 messages behind: "));
  const auto listed = cluster_->Await(ListSubscribers(*client_, TopicId()));
  ASSERT_THAT(listed, SizeIs(2));
  EXPECT_EQ(listed[0].actor, client_->Get<Reader>("slow").id());
  EXPECT_EQ(listed[0].behind, kBacklog);
  EXPECT_EQ(listed[1].behind, 0u);
  EXPECT_TRUE(cluster_->Await(RemoveSubscriber(*client_, TopicId(), listed[0].actor)));
  EXPECT_FALSE(cluster_->Await(RemoveSubscriber(*client_, TopicId(), listed[0].actor)));
  Publish();
  EXPECT_TRUE(Comes("ann", published_));
  EXPECT_THAT(StatusText(), Not(HasSubstr("slows its publishers")));
}

TEST_P(TopicBacklogTest, TheSubscriberThatHoldsATopicUpCanLeaveByAOneWayCall) {
  Begin(kSmall);
  Follow("slow");
  Block("slow");
  Publish(kUntilHeldUp);
  cluster_->Run(absl::Seconds(1));
  cluster_->Await(client_->Get<Reader>("slow").Leave("daily"));
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(Try(Ed().Print("daily", 1, false)), "no error");
}

TEST_P(TopicBacklogTest, AnObserverThatIsStuckSlowsNobody) {
  Begin(kSmall);
  auto screen = client_->Observe<NewsScreen>();
  screen->on_item = []() -> kj::Promise<void> { return kj::NEVER_DONE; };
  auto subscription = cluster_->Await(Daily().Subscribe(screen));
  for (int i = 0; i < 10; ++i) Publish(kUntilHeldUp);
  EXPECT_EQ(LookAtLog().first, published_ + 1 - kSmall.messages_max);
}

TEST_P(TopicBacklogTest, ASubscriberThatPublishesToItsOwnTopicCatchesUp) {
  Begin(kSmall);
  for (const auto& [name, how] : {std::pair("told", Echo::kTold), {"awaited", Echo::kAwaited}}) {
    Follow(name, name);
    Echoes(name, name, how);
    Burst(name, 10, 100);
    ASSERT_GT(Printed(name), 4 * kBacklog);
    EXPECT_TRUE(Comes(name, 3 * Printed(name), absl::Minutes(1))) << name;
  }
}

TEST_P(TopicBacklogTest, TwoTopicsThatFeedEachOtherGoOn) {
  Begin(kSmall);
  uint64_t expected = 0;
  Follow("ann", "east");
  Follow("bob", "west");
  for (const Echo how : {Echo::kTold, Echo::kAwaited}) {
    Echoes("ann", "west", how);
    Echoes("bob", "east", how);
    Block("ann");
    Block("bob");
    for (const char* topic : {"east", "west"}) Burst(topic, 6, 100);
    cluster_->Run(absl::Seconds(1));
    office_.overloaded.clear();
    ASSERT_GT(Printed("east") + Printed("west"), expected + 6 * kBacklog);
    expected = Printed("east") + Printed("west");
    EXPECT_TRUE(Comes("ann", Printed("east") + 2 * Printed("west"), absl::Minutes(1)));
    EXPECT_TRUE(Comes("bob", Printed("west") + 2 * Printed("east"), absl::Minutes(1)));
    cluster_->Run(absl::Seconds(1));
  }
}

// If the topic let the editor wait for room, the reader would wait for the editor.
TEST_P(TopicBacklogTest, ASubscriberMayCallThePublisherThatItHoldsUp) {
  Begin(kSmall);
  Follow("ann");
  office_.reactions["ann"] = [](ActorContext& context, std::string) -> Task<void> {
    auto pause = context.Sleep(absl::Milliseconds(10));
    co_await pause;
    auto read = context.Get<Editor>("ed").Printed();
    co_await read;
  };
  int refused = 0;
  for (int i = 0; i < 600; ++i) {
    const absl::Time began = Now();
    refused += Try(Ed().Ask("daily")) != "no error";
    ASSERT_LT(Now() - began, absl::Seconds(1));
  }
  EXPECT_GT(refused, 0);
  EXPECT_TRUE(Comes("ann", Printed("ed")));
  EXPECT_EQ(Seen("ann").numbers, From(1, Printed("ed")));
}

TEST_P(TopicBacklogTest, NoLogGrowsBeyondTheLargest) {
  if (GetParam() > 1) return;  // It moves many bytes.
  constexpr size_t kMessages = 150;
  Begin();
  Follow("slow");
  Block("slow");
  Follow("ann", "start");
  office_.reactions["ann"] = [](ActorContext& context, std::string) -> Task<void> {
    for (uint64_t number = 1; number <= kMessages; ++number) {
      auto published = GetTopic<News>(context, "daily").Publish([number](auto& all) {
        all.Item(number, std::string(250000, 'x'));
      });
      co_await published;
    }
  };
  cluster_->Await(Daily("start").Publish([](auto& all) { all.Item(1, ""); }));
  cluster_->Run(absl::Seconds(10));
  EXPECT_GT(LookAtLog().bytes, kTopicLargest.bytes_max - 300000);
  EXPECT_LE(LookAtLog().bytes, kTopicLargest.bytes_max);
  office_.overloaded.clear();
  EXPECT_TRUE(Comes("slow", kMessages, absl::Minutes(1)));
  EXPECT_EQ(Seen("slow").numbers, From(1, kMessages));
}

TEST_P(TopicBacklogTest, ATransactionThatIsUndoneLeavesTheBacklogAsItWas) {
  Begin(kSmall);
  Follow("slow");
  Block("slow");
  Publish(kUntilHeldUp);
  auto& timer = cluster_->world().machine("client").control().timer();
  auto undone = Transact(*client_, [this, &timer](Transaction& tx) -> Task<void> {
    auto request = tx.Get<schema::Topic>(TopicId().key).unsubscribeRequest();
    WriteActor(client_->Get<Reader>("slow").id(), request.initSubscriber());
    auto sent = request.send().ignoreResult();
    co_await sent;
    office_.overloaded.clear();  // Its receipts come while the topic is locked.
    auto pause = timer.afterDelay(500 * kj::MILLISECONDS);
    co_await pause;
    co_await Fail("changed my mind");
  });
  EXPECT_THAT(ErrorOf(kj::mv(undone).AsPromise()), HasSubstr("changed my mind"));
  EXPECT_TRUE(Comes("slow", published_));
  EXPECT_EQ(Seen("slow").numbers, From(1, published_));
}

INSTANTIATE_TEST_SUITE_P(Seeds, TopicBacklogTest, ::testing::Range<uint64_t>(1, 4));

}  // namespace
}  // namespace troupe
