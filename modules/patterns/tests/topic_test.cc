// Tests of topics: each subscriber gets every published item once and in order, and a slow
// subscriber delays no other. topic_backlog_test.cc has those of subscribers that are far behind.
#include "troupe/patterns/topic.h"
#include "exported_actors.h"
#include "topic_fixture.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/subscriber_list.h"
#include "troupe/patterns/topics/topic_message.h"
#include "troupe/patterns/topics/topic_window.h"
#include "troupe/permissions/authorization.h"
#include "troupe/queries/queries.h"
#include "troupe/runtime/fail.h"
#include "troupe/transactions/transaction.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::SizeIs;

TEST_P(TopicTest, WhatIsPublishedReachesAllActorsInOrder) {
  Begin();
  EXPECT_EQ(Follow("ann"), 1u);
  EXPECT_EQ(Follow("bob"), 1u);
  EXPECT_EQ(Publish(), 1u);
  EXPECT_EQ(Publish(3), 2u);
  EXPECT_EQ(Follow("late"), 5u);
  EXPECT_EQ(Publish(), 5u);
  EXPECT_TRUE(Comes("ann", 5) && Comes("bob", 5) && Comes("late", 1));
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(Seen("ann").numbers, From(1, 5));
  EXPECT_EQ(Seen("bob").numbers, From(1, 5));
  EXPECT_THAT(Seen("late").numbers, ElementsAre(5));
}

TEST_P(TopicTest, OldMessagesLeaveTheLogOfAnIdleTopic) {
  Begin({.age_max = absl::Seconds(100)});
  const auto oldest = [this] {
    return cluster_->Await(
        client_->Get<schema::Topic>(TopicId().key).lookRequest().send().then([](auto&& log) {
          return log.getFirst();
        }));
  };
  Follow("ann");
  Publish(2);
  cluster_->Run(absl::Seconds(60));
  Publish();
  KillTopic();
  EXPECT_EQ(oldest(), 1u);
  cluster_->Run(absl::Seconds(40));
  EXPECT_EQ(oldest(), 3u);
  cluster_->Run(absl::Seconds(60));
  EXPECT_EQ(oldest(), 4u);
  Publish();
  EXPECT_TRUE(Comes("ann", 4));
  EXPECT_EQ(Seen("ann").missed, 0u);
}

TEST_P(TopicTest, ABurstIsKeptForSecondsAndThenShrinks) {
  Begin();
  const auto bytes = [this] {
    auto look = client_->Get<schema::Topic>(TopicId().key).lookRequest().send();
    return cluster_->Await(look.then([](auto&& log) { return log.getBytes(); }));
  };
  for (int i = 0; i < 20; ++i) Publish(500, std::string(100, 'x'));
  cluster_->Kill(cluster_->PrimaryOf(TopicId()));
  cluster_->Run(absl::Seconds(5));
  auto screen = client_->Observe<NewsScreen>();
  auto subscription = cluster_->Await(Daily().Subscribe(screen, {.from = 1}));
  cluster_->Run(absl::Seconds(15));
  EXPECT_EQ(screen->numbers, From(1, 10000));
  EXPECT_NEAR(bytes(), TopicOptions().lasting_bytes - 100, 100);
}

TEST_P(TopicTest, TopicsOfOtherNamesAndLanguagesAreOthers) {
  Begin();
  Follow("ann");
  cluster_->Await(Daily("weekly").Publish([](auto& all) { all.Item(7, ""); }));
  cluster_->Await(GetTopic<Reader>(*client_, "daily").Publish([](auto& all) { all.Item(8, ""); }));
  Publish();
  EXPECT_TRUE(Comes("ann", 1));
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(Seen("ann").numbers, ElementsAre(1));
  EXPECT_NE(TopicId(), (GetTopic<Reader>(*client_, "daily").id()));
}

// A topic passes a message only to actors that the publisher may call. Otherwise, everybody who may
// use topics could call any actor, by subscribing this actor to a topic.
TEST_P(TopicTest, AMessageReachesOnlyActorsThatItsPublisherMayCall) {
  constexpr char kEditor[] = "the-token-of-the-editor";
  auto permissions = Permissions::Parse(
      absl::StrCat(
          "anonymous = ['Topic', 'Reader.read', 'Reader.follow', 'Editor']\n[[principal]]\n"
          "name = 'editor'\ntoken = '",
          kEditor, "'\nallow = ['*']\n"),
      "permissions.toml");
  registry_.With<Authorization>(std::move(permissions));
  Begin();
  Follow("ann");
  Publish(2);
  // An actor publishes item 1 as the program, although its caller may not call Reader.item.
  cluster_->Await(client_->Get<Editor>("ed").Print("daily", 1, false));
  KillTopic();
  EXPECT_TRUE(Comes("ann", 1));
  Client editor(cluster_->world().AddMachine("editor").control(),
                {.nodes = {cluster_->AddressOf("a")}, .metadata = {{kAuthorization, kEditor}}});
  cluster_->Await(GetTopic<News>(editor, "daily").Publish([](auto& all) { all.Item(7, "news"); }));
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(Seen("ann").numbers, ElementsAre(1, 7));
  EXPECT_TRUE(cluster_->world().log().Contains("a one-way call is dropped"));
}

TEST_P(TopicTest, AClientCannotReplayMessagesToAnActorThatItMayNotCall) {
  auto permissions = Permissions::Parse(
      "anonymous = ['Topic', 'Reader.read', 'Reader.follow', 'Editor']", "permissions.toml");
  registry_.With<Authorization>(std::move(permissions));
  Begin();
  Follow("ann");
  cluster_->Await(Daily().Subscribe(client_->Get<Reader>("eve"), {.from = 1}));
  KillTopic();
  cluster_->Await(client_->Get<Editor>("ed").Print("daily", 1, false));
  EXPECT_TRUE(Comes("ann", 1));
  EXPECT_FALSE(Comes("eve", 1, absl::Seconds(1)));
}

TEST_P(TopicTest, WhoUnsubscribesGetsNoMore) {
  Begin();
  Follow("ann");
  Publish();
  EXPECT_TRUE(Comes("ann", 1));
  EXPECT_TRUE(cluster_->Await(client_->Get<Reader>("ann").Forget("daily")));
  EXPECT_FALSE(cluster_->Await(client_->Get<Reader>("ann").Forget("daily")));
  Publish(5);
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(Seen("ann").numbers, ElementsAre(1));
}

TEST_P(TopicTest, AnActorSubscribesAndUnsubscribesByOneWayCalls) {
  Begin({.subscribers_max = 1});
  for (const char* reader : {"ann", "bob"}) {
    cluster_->Await(client_->Get<Reader>(reader).Join("daily"));
    KillTopic();
  }
  EXPECT_THAT(StatusText(), HasSubstr("1 have subscribed to the topic, and no more can"));
  Publish();
  EXPECT_TRUE(Comes("ann", 1));
  cluster_->Await(client_->Get<Reader>("ann").Leave("daily"));
  cluster_->Run(absl::Seconds(1));
  Publish();
  EXPECT_FALSE(Comes("ann", 2, absl::Seconds(1)));
}

TEST_P(TopicTest, RefsArePublished) {
  Begin();
  Follow("ann");
  News::Ref subject = client_->Get<Reader>("carl");
  cluster_->Await(Daily().Publish([&](auto& all) { all.About(subject); }));
  EXPECT_TRUE(cluster_->RunUntil([&] { return !Seen("ann").subjects.empty(); }));
  EXPECT_THAT(Seen("ann").subjects, HasSubstr("/carl;"));
}

TEST_P(TopicTest, APublishOfATurnThatFailsPublishesNothing) {
  Begin();
  Follow("ann");
  auto editor = client_->Get<Editor>("ed");
  EXPECT_EQ(cluster_->Await(editor.Print("daily", 2, false)), 2u);
  EXPECT_THAT(ErrorOf(editor.Print("daily", 2, true).AsPromise().ignoreResult()),
              HasSubstr("told to fail"));
  EXPECT_EQ(cluster_->Await(editor.Print("daily", 1, false)), 3u);
  EXPECT_EQ(cluster_->Await(editor.Ask("daily")), 4u);
  EXPECT_TRUE(Comes("ann", 4));
  cluster_->Run(absl::Seconds(2));
  EXPECT_EQ(Seen("ann").numbers, From(1, 4));
}

TEST_P(TopicTest, ThroughKillsNothingIsLostOrDoubledOrOutOfOrder) {
  Begin();
  Random random(GetParam());
  const std::vector<std::string> readers = {"ann", "bob", "carl", "dora"};
  for (const auto& reader : readers) Follow(reader);
  bool stop = false;
  auto& timer = cluster_->world().machine("client").control().timer();
  auto publish = [&]() -> Task<void> {
    while (!stop) {
      auto sent = Daily().Publish([&](auto& all) { all.Item(++published_, "news"); });
      co_await sent;
      auto pause = timer.afterDelay(static_cast<int64_t>(random.Below(20)) * kj::MILLISECONDS);
      co_await pause;
    }
  };
  auto publishing = publish().AsPromise().eagerlyEvaluate(nullptr);
  for (int kill = 0; kill < 8; ++kill) {
    cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(700))));
    // Kills the topic's node and a random node in turn.
    const auto node =
        kill % 2 == 0 ? cluster_->PrimaryOf(TopicId()) : cluster_->names()[random.Below(3)];
    cluster_->Kill(node);
    cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(1500))));
    cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  stop = true;
  cluster_->Await(kj::mv(publishing));
  EXPECT_GT(published_, 200u);
  for (const auto& reader : readers) {
    EXPECT_TRUE(Comes(reader, published_)) << reader;
    cluster_->Run(absl::Seconds(1));
    EXPECT_EQ(Seen(reader).numbers, From(1, published_)) << reader;
  }
}

TEST_P(TopicTest, GoesOnAfterAFailoverWithoutBeingCalled) {
  Begin();
  Follow("ann");
  office_.overloaded["ann"] = 1000000;
  Publish(200);
  cluster_->Run(absl::Milliseconds(500));
  KillTopic();
  office_.overloaded.clear();
  EXPECT_TRUE(Comes("ann", 200));
  EXPECT_EQ(Seen("ann").numbers, From(1, 200));
}

TEST_P(TopicTest, GoesOnAfterItsReceiptsWereLost) {
  Begin();
  Follow("ann");
  office_.overloaded["ann"] = 1000000;
  Publish(200);
  ExportedActors backup;
  backup.TakeFrom(*cluster_, *client_);
  office_.overloaded.clear();
  cluster_ = nullptr;
  Start(nodes_, {.seed = GetParam() + 1000});
  backup.PutInto(*cluster_, *client_, {.only = TopicId()});
  EXPECT_TRUE(Comes("ann", 200 - TopicWindow::kCalls));
  EXPECT_EQ(Seen("ann").numbers, From(TopicWindow::kCalls + 1, 200));
}

TEST_P(TopicTest, NothingIsDeliveredBeforeItIsSafe) {
  nodes_ = {"a", "b", "c", "d", "e", "f"};
  Begin();
  const auto map = cluster_->NewestMap();
  auto shard = [&](const ActorId& id) -> const ShardEntry& {
    return map->shards[ShardOf(id, *map)];
  };
  // Finds a reader whose primary is on a node without a replica of the topic's shard. So the topic
  // can still reach the reader after the partitions below.
  std::string reader;
  for (int i = 0; i < 1000; ++i) {
    reader = "reader" + std::to_string(i);
    const auto& replicas = shard(TopicId()).isr;
    if (std::ranges::find(replicas, shard({capnp::typeId<Reader>(), reader}).primary) ==
        replicas.end())
      break;
  }
  Follow(reader);
  Publish();
  ASSERT_TRUE(Comes(reader, 1));
  auto screen = client_->Observe<NewsScreen>();
  auto subscription = cluster_->Await(Daily().Subscribe(screen));
  cluster_->Run(absl::Seconds(1));
  const auto primary = cluster_->PrimaryOf(TopicId());
  for (ReplicaId replica : shard(TopicId()).isr) {
    const auto other = map->FindBoot(replica)->name;
    if (other != primary) cluster_->Partition(primary, other);
  }
  auto published = Daily()
                       .Publish([](auto& all) { all.Item(1, "unsafe"); })
                       .AsPromise()
                       .eagerlyEvaluate(nullptr);
  cluster_->Run(absl::Milliseconds(50));
  EXPECT_THAT(Seen(reader).numbers, SizeIs(1));
  EXPECT_THAT(screen->numbers, SizeIs(0));
  cluster_->Heal();
  cluster_->Await(kj::mv(published));
  EXPECT_TRUE(Comes(reader, 2));
  EXPECT_THAT(Seen(reader).numbers, SizeIs(2));
}

TEST_P(TopicTest, WhatATransactionPublishesIsDeliveredOnceItIsCommitted) {
  Begin();
  Follow("ann");
  Publish();
  ASSERT_TRUE(Comes("ann", 1));
  auto& timer = cluster_->world().machine("client").control().timer();
  auto screen = client_->Observe<NewsScreen>();
  auto subscription = cluster_->Await(Daily().Subscribe(screen));
  auto transact = [&](bool fails) {
    return Transact(*client_, [this, &timer, fails](Transaction& tx) -> Task<void> {
      auto request = tx.Get<schema::Topic>(TopicId().key).publishRequest();
      TopicMessage message{capnp::typeId<News>(), 0, {}};
      capnp::MallocMessageBuilder params;
      params.initRoot<News::ItemParams>().setNumber(fails ? 666 : 2);
      message.params = Payload::Of(params);
      WriteMessage(message, request.initMessages(1)[0]);
      auto sent = request.send().ignoreResult();
      co_await sent;
      auto pause = timer.afterDelay(300 * kj::MILLISECONDS);
      co_await pause;
      EXPECT_EQ(office_.items, 1u);
      if (fails) co_await Fail("changed my mind");
    });
  };
  EXPECT_THAT(ErrorOf(transact(true).AsPromise()), HasSubstr("changed my mind"));
  cluster_->Await(transact(false));
  EXPECT_TRUE(Comes("ann", 2));
  EXPECT_EQ(Seen("ann").numbers, From(1, 2));
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(screen->numbers, ElementsAre(2));
}

TEST_P(TopicTest, ASubscriberThatIsALittleBehindHoldsUpNobody) {
  Begin();
  for (const char* reader : {"ann", "stuck", "bob"}) Follow(reader);
  office_.stuck.insert("stuck");
  for (int i = 0; i < 200; ++i) {
    const auto before = Now();
    Publish();
    EXPECT_LT(Now() - before, absl::Milliseconds(50));
  }
  EXPECT_TRUE(Comes("ann", 200, absl::Seconds(2)) && Comes("bob", 200, absl::Seconds(2)));
  EXPECT_EQ(Seen("bob").numbers, From(1, 200));
}

TEST_P(TopicTest, WhatFailsForNowComesAgainAndWhatFailsForGoodIsPassedOver) {
  Begin();
  Follow("ann");
  office_.overloaded["ann"] = 3;
  Publish(2);
  EXPECT_TRUE(Comes("ann", 2));
  office_.failing["ann"] = 1;
  Publish(2);
  EXPECT_TRUE(Comes("ann", 3));
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(Seen("ann").numbers, ElementsAre(1, 2, 4));
}

// As in a rolling update, the subscriber lacks the method of the second message.
TEST_P(TopicTest, AnUnknownMessageLapsesOnlyInATopicThatDrops) {
  if (GetParam() > 1) return;  // Ten minutes take a while.
  Begin({.drops = [](std::string_view name) { return name == "ann"; }});
  for (const char* reader : {"ann", "bob"}) {
    // The topic's node does not know this language, so it cannot refuse the message.
    auto topic = client_->Get<schema::Topic>(NamedKey("topic", reader, 77));
    auto subscribe = topic.subscribeRequest();
    WriteActor(client_->Get<Reader>(reader).id(), subscribe.initSubscriber());
    cluster_->Await(subscribe.send().ignoreResult());
    auto request = topic.publishRequest();
    auto messages = request.initMessages(3);
    WriteMessage({capnp::typeId<News>(), 0, EmptyResults()}, messages[0]);
    WriteMessage({capnp::typeId<News>(), 99, EmptyResults()}, messages[1]);
    WriteMessage({capnp::typeId<News>(), 0, EmptyResults()}, messages[2]);
    cluster_->Await(request.send().ignoreResult());
  }
  EXPECT_FALSE(Comes("ann", 2, absl::Seconds(1)));
  cluster_->Run(absl::Minutes(10));
  EXPECT_TRUE(Comes("ann", 2));
  EXPECT_FALSE(Comes("bob", 2, absl::Seconds(5)));
  EXPECT_THAT(StatusText(), HasSubstr("a call to Reader/bob is refused again and again"));
}

TEST_P(TopicTest, ATopicThatDropsCountsAndReportsEachGap) {
  Begin({.backlog_bytes = 1, .drops = DropsAlways, .messages_max = 20});
  Follow("ann");
  Follow("slow");
  office_.overloaded["slow"] = 1000000;
  for (size_t count = 1; count <= 100; ++count) {
    Publish();
    if (count == 50) KillTopic();
    // Ann keeps up, even while her shard moves.
    EXPECT_TRUE(Comes("ann", count));
  }
  office_.overloaded.clear();
  EXPECT_TRUE(Comes("slow", TopicWindow::kCalls + 20));
  Publish();
  EXPECT_TRUE(cluster_->RunUntil([&] { return Seen("slow").numbers.back() == 101; }));
  const auto seen = Seen("slow");
  auto expected = From(1, TopicWindow::kCalls);  // They were on their way.
  for (const uint64_t number : From(81, 101)) expected.push_back(number);
  EXPECT_EQ(seen.numbers, expected);
  EXPECT_EQ(seen.missed, 80 - TopicWindow::kCalls);
  EXPECT_EQ(Seen("ann").missed, 0u);
  uint64_t reported = 0;  // The topic may have moved meanwhile.
  for (const NodeRow& node : cluster_->Await(AskForStatus(*client_, absl::Seconds(1))).nodes) {
    const std::string& notice = node.answer.notice;
    const std::string begins = "subscribers have missed ";
    const size_t at = notice.find(begins);
    if (at == notice.npos) continue;
    reported += std::stoull(notice.substr(at + begins.size()));
    EXPECT_THAT(notice, HasSubstr("the last by Reader/slow from Topic/daily"));
  }
  EXPECT_EQ(reported, seen.missed);
  const auto listed = cluster_->Await(ListSubscribers(*client_, TopicId()));
  ASSERT_THAT(listed, SizeIs(2));
  EXPECT_EQ(listed[1].missed, seen.missed);
}

TEST_P(TopicTest, SubscribersGetWhatTheLogHasFromANumberOn) {
  Begin({.messages_max = 10});
  for (int i = 0; i < 30; ++i) Publish();
  News::Ref ann = client_->Get<Reader>("ann"), bob = client_->Get<Reader>("bob");
  EXPECT_EQ(cluster_->Await(Daily().Subscribe(ann, {.from = 25})), 25u);
  EXPECT_EQ(cluster_->Await(Daily().Subscribe(bob, {.from = 1})), 21u);
  EXPECT_TRUE(Comes("ann", 6) && Comes("bob", 10));
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(Seen("ann").numbers, From(25, 30));
  EXPECT_EQ(Seen("bob").numbers, From(21, 30));
  EXPECT_EQ(Seen("bob").missed, 20u);
  // If a subscriber subscribes again without a start number, nothing changes. With a start number,
  // it gets all items from this number on once more.
  EXPECT_EQ(cluster_->Await(Daily().Subscribe(ann)), 31u);
  EXPECT_EQ(cluster_->Await(Daily().Subscribe(ann, {.from = 29})), 29u);
  EXPECT_TRUE(Comes("ann", 8));
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(Seen("ann").numbers, ElementsAre(25, 26, 27, 28, 29, 30, 29, 30));
}

TEST_P(TopicTest, WhatIsMissedAgainAndAgainIsCountedOnceThroughKills) {
  Begin({.drops = DropsAlways, .messages_max = 5});
  Random random(GetParam());
  Follow("slow");
  for (int round = 0; round < 12; ++round) {
    office_.overloaded["slow"] = static_cast<int>(random.Below(4));
    for (uint64_t n = random.Below(12); n > 0; --n) Publish(1, std::string(40000, 'x'));
    cluster_->Run(absl::Milliseconds(static_cast<int64_t>(random.Below(120))));
    if (round % 4 == 3) KillTopic();
  }
  office_.overloaded.clear();
  Publish();
  EXPECT_TRUE(cluster_->RunUntil([&] {
    const auto seen = Seen("slow");
    return !seen.numbers.empty() && seen.numbers.back() == published_;
  }));
  cluster_->Run(absl::Seconds(1));
  const auto seen = Seen("slow");
  EXPECT_TRUE(std::is_sorted(seen.numbers.begin(), seen.numbers.end(), std::less_equal<>()));
  EXPECT_EQ(seen.numbers.size() + seen.missed, published_);
}

TEST_P(TopicTest, WhoDoesNotWantToKnowWhatItMissedGetsTheRest) {
  Begin({.messages_max = 10});
  // A topic reports missed items only to subscribers whose interface extends Listener. Editor does
  // not, so an editor just gets the items that the topic still has.
  auto orders = GetTopic<Editor>(*client_, "orders");
  for (int i = 0; i < 30; ++i) {
    cluster_->Await(orders.Publish([](auto& all) { all.Print("nowhere", 1, false); }));
  }
  auto editor = client_->Get<Editor>("ed");
  EXPECT_EQ(cluster_->Await(orders.Subscribe(editor, {.from = 1})), 21u);
  auto printed = [&] { return cluster_->Await(editor.Print("nowhere", 0, false)); };
  EXPECT_TRUE(cluster_->RunUntil([&] { return printed() == 10; }));
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(printed(), 10u);
}

TEST_P(TopicTest, BoundsAreNamed) {
  Begin({.messages_max = 10, .bytes_max = 10000, .subscribers_max = 2});
  Follow("ann");
  Follow("bob");
  EXPECT_THAT(ErrorOf(client_->Get<Reader>("carl").Follow("daily").AsPromise().ignoreResult()),
              HasSubstr("2 have subscribed to the topic, and no more can"));
  Follow("ann");  // ann is a subscriber already.
  auto too_many = Daily().Publish([](auto& all) {
    for (int i = 0; i < 11; ++i) all.Item(1, "");
  });
  EXPECT_THAT(ErrorOf(kj::mv(too_many).AsPromise().ignoreResult()),
              HasSubstr("11 messages with 792 bytes were published at once; the log"));
  auto too_large = Daily().Publish([](auto& all) { all.Item(1, std::string(20000, 'x')); });
  EXPECT_THAT(ErrorOf(kj::mv(too_large).AsPromise().ignoreResult()),
              HasSubstr("were published at once"));
  Publish();
  EXPECT_TRUE(Comes("ann", 1));
  for (const std::string& name : {std::string(), std::string(901, 'x')}) {
    auto refused = kj::runCatchingExceptions([&] { Daily(name); });
    EXPECT_THAT(Words(KJ_ASSERT_NONNULL(refused)), HasSubstr("the name of a topic has"));
  }
  auto refused = kj::runCatchingExceptions([&] { Topic({.messages_max = 0}); });
  EXPECT_THAT(Words(KJ_ASSERT_NONNULL(refused)), HasSubstr("the log of a topic is"));
  refused = kj::runCatchingExceptions([&] { Topic({.backlog_bytes = 9 << 20}); });
  EXPECT_THAT(Words(KJ_ASSERT_NONNULL(refused)), HasSubstr("backlog_bytes of a topic is"));
}

// These seeds also apply to the tests in the other files that use the same fixture.
TEST_P(TopicTest, ThatIsDurableKeepsItsSubscribersThroughALossOfPower) {
  registry_.Host<ReaderActor>([this] { return std::make_unique<ReaderActor>(office_); },
                              {.durable = true});
  registry_.Host<Topic>({.durable = true});
  Start(nodes_);
  Follow("ann");
  Publish(3);
  for (const auto& node : nodes_) cluster_->PowerOff(node, SimDiskAfter::kKeep);
  for (const auto& node : nodes_) cluster_->Restart(node);
  EXPECT_EQ(Publish(), 4u);
  EXPECT_TRUE(Comes("ann", 4));
  EXPECT_EQ(Seen("ann").numbers, From(1, 4));
}

TEST_P(TopicTest, ThatHasLostItsSubscribersTakesNoMessagesInSilence) {
  registry_.Host<ReaderActor>([this] { return std::make_unique<ReaderActor>(office_); },
                              {.durable = true});
  registry_.Host<Topic>();
  Start(nodes_);
  Follow("ann");
  for (const auto& node : nodes_) cluster_->PowerOff(node, SimDiskAfter::kKeep);
  for (const auto& node : nodes_) cluster_->Restart(node);
  cluster_->Run(absl::Seconds(10));  // A call on an old link would have an unknown outcome.
  auto published = Daily().Publish([](auto& all) { all.Item(1, ""); });
  EXPECT_THAT(ErrorOf(kj::mv(published).AsPromise().ignoreResult()), HasSubstr("StateLost"));
  EXPECT_THAT(StatusText(), HasSubstr("lost all replicas"));
}

TEST_P(TopicTest, AnErasureDeletesTheMessagesAndKeepsTheSubscribers) {
  Begin();
  Random random(GetParam());
  Follow("ann");
  Follow("slow");
  office_.overloaded["slow"] = 1000000;
  Publish(100);
  ASSERT_TRUE(Comes("ann", 100));
  auto erased = ActorQueries(*client_).Erase(TopicId()).AsPromise().eagerlyEvaluate(nullptr);
  cluster_->Run(absl::Microseconds(static_cast<int64_t>(random.Below(3000))));
  KillTopic();
  EXPECT_TRUE(cluster_->Await(kj::mv(erased)));
  EXPECT_EQ(Publish(), 1u);
  office_.overloaded.clear();
  EXPECT_TRUE(Comes("ann", 101) && Comes("slow", TopicWindow::kCalls + 1));
  EXPECT_EQ(Seen("ann").numbers, From(1, 101));
  EXPECT_EQ(Seen("ann").missed, 0u);
  EXPECT_EQ(Seen("slow").numbers.back(), 101u);
  EXPECT_EQ(Seen("slow").missed, 100 - TopicWindow::kCalls);

  Follow("late");
  office_.overloaded["late"] = 1000000;
  Publish(TopicWindow::kCalls + 5);
  ASSERT_TRUE(Comes("ann", published_) && Comes("slow", 2 * TopicWindow::kCalls + 6));
  cluster_->Await(ActorQueries(*client_).Erase(TopicId()));
  EXPECT_THAT(StatusText(), HasSubstr("the last by Reader/late"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, TopicTest, ::testing::Range<uint64_t>(1, 6));

}  // namespace
}  // namespace troupe
