// Topics and groups believe nothing that a client says.
#include "topic_fixture.h"
#include "troupe/actors/authorizer.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/credentials.h"
#include "troupe/patterns/group.h"
#include "troupe/patterns/topics/subscriber_list.h"
#include "troupe/patterns/topics/topic_message.h"
#include "troupe/patterns/topics/topic_methods.h"
#include "troupe/permissions/authorization.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class TopicTrustTest : public TopicTest {
 protected:
  void Allow(const std::string& rules) {
    registry_.With<Authorization>(
        Permissions::Parse("anonymous = [" + rules + "]", "permissions.toml"));
  }
  schema::Topic::Client Raw() { return client_->Get<schema::Topic>(TopicId().key); }
  uint32_t Subscribers() {
    return cluster_->Await(
        Raw().lookRequest().send().then([](auto&& r) { return r.getSubscribers(); }));
  }
  std::string Refusal(auto task) { return ErrorOf(kj::mv(task).AsPromise().ignoreResult()); }
  std::string RefusalToPublish(const TopicMessage& message) {
    auto request = Raw().publishRequest();
    WriteMessage(message, request.initMessages(1)[0]);
    return ErrorOf(request.send().ignoreResult());
  }
  News::Ref Any(uint64_t type) {
    return ReferTo<News>(ClientAccess(*client_).Origin(), {type, "x"});
  }
  News::Ref At(const std::string& key) { return client_->Get<Reader>(key); }
};

TEST_P(TopicTrustTest, AClientPublishesOnlySoundMessagesOfTheLanguage) {
  Begin();
  const TopicMessage missed = MissedNotice("daily", 5, 6);
  EXPECT_THAT(RefusalToPublish(missed), HasSubstr("is not for messages of topics"));
  EXPECT_THAT(RefusalToPublish({capnp::typeId<Reader>(), 2, missed.params}),
              HasSubstr("is not a message of this topic; expected a method of News"));
  EXPECT_THAT(RefusalToPublish({capnp::typeId<News>(), 2, missed.params}),
              HasSubstr("is not a message of this topic"));
  capnp::MallocMessageBuilder bomb;
  bomb.getRoot<capnp::AnyPointer>().initAs<capnp::List<capnp::Void>>(1 << 20);
  EXPECT_THAT(RefusalToPublish({capnp::typeId<News>(), 0, Payload::Of(bomb)}),
              HasSubstr("the parameters of a message are malformed"));
  EXPECT_EQ(Publish(), 1u);
}

TEST_P(TopicTrustTest, AClientCannotMakeTheTopicsOwnCalls) {
  Begin();
  for (const uint16_t method : {kReceiptMethod, kSurviveMethod}) {
    auto called = ClientAccess(*client_).Origin()->Call(TopicId(), kActivationInterface, method,
                                                        EmptyResults(), {});
    EXPECT_NE(ErrorOf(called.ignoreResult()), "no error");
  }
  EXPECT_NE(ErrorOf(ListSubscribers(*client_, At("ann").id()).ignoreResult()), "no error");
}

TEST_P(TopicTrustTest, AClientWithoutTheRightToLockCannotHoldATopicUp) {
  Allow("'Topic', 'Reader'");
  Begin({.backlog_bytes = 1, .messages_max = 10});
  cluster_->Await(Daily().Subscribe(At("slow")));
  Publish();
  ASSERT_TRUE(Comes("slow", 1));
  office_.overloaded["slow"] = 1000000;
  for (int i = 0; i < 20; ++i) Publish(10);
  office_.overloaded.clear();
  EXPECT_TRUE(cluster_->RunUntil([&] { return Seen("slow").numbers.back() == published_; }));
  EXPECT_GT(Seen("slow").missed, 0u);
  EXPECT_THAT(ErrorOf(ListSubscribers(*client_, TopicId()).ignoreResult()),
              HasSubstr("Topic.$lock"));
  EXPECT_THAT(ErrorOf(RemoveSubscriber(*client_, TopicId(), At("slow").id()).ignoreResult()),
              HasSubstr("Topic.$lock"));
}

TEST_P(TopicTrustTest, AClientWithTheRightToLockSubscribesActorsThatMissNothing) {
  Allow("'Topic', 'Topic.$lock', 'Reader'");
  Begin({.backlog_bytes = 1});
  cluster_->Await(Daily().Subscribe(At("slow")));
  office_.overloaded["slow"] = 1000000;
  Publish(100);
  EXPECT_THAT(Refusal(Daily().Publish([](auto& all) { all.Item(0, ""); })),
              HasSubstr("takes no messages now"));
}

TEST_P(TopicTrustTest, OnlyActorsThatCanTakeTheMessagesAreSubscribed) {
  Begin();
  EXPECT_THAT(Refusal(Daily().Subscribe(Any(77))),
              HasSubstr("expected an actor of a type that some node hosts, got type @0x4d"));
  EXPECT_THAT(Refusal(Daily().Subscribe(Any(0))), HasSubstr("expected the ref of an actor, not"));
  EXPECT_THAT(
      Refusal(Daily().Subscribe(Any(capnp::typeId<Editor>()))),
      HasSubstr("expected a subscriber whose interface extends News, got one of type Editor"));
  auto screen = client_->Observe<NewsScreen>();
  EXPECT_THAT(Refusal(Daily().Subscribe(screen.ref())),
              HasSubstr("a topic can only have other actors as subscribers"));
  EXPECT_EQ(Subscribers(), 0u);
}

TEST_P(TopicTrustTest, AClientCannotUnsubscribeOrBlockOrCrowdOutOthers) {
  Allow("'Topic', 'Reader.read', 'Reader.follow', 'Editor'");
  Begin({.subscribers_max = 5});
  Follow("ann");
  EXPECT_THAT(Refusal(Daily().Unsubscribe(At("ann"))),
              HasSubstr("not allowed: another caller has added this actor"));
  EXPECT_THAT(Refusal(Daily().Subscribe(At("ann"), {.from = 1})), HasSubstr("another caller"));
  for (const char* key : {"bob", "x"}) EXPECT_EQ(Refusal(Daily().Subscribe(At(key))), "no error");
  EXPECT_THAT(Refusal(Daily().Subscribe(At("y"))), HasSubstr("no more can through this caller"));
  Follow("bob");
  Follow("carl");
  cluster_->Await(client_->Get<Editor>("ed").Print("daily", 1, false));
  EXPECT_TRUE(Comes("ann", 1) && Comes("bob", 1) && Comes("carl", 1));
  EXPECT_TRUE(cluster_->RunUntil([&] { return Subscribers() == 3; })) << "x may not be called";
}

TEST_P(TopicTrustTest, WaitingNeedsTheRightToRead) {
  Allow("'Topic.publish'");
  Begin();
  Client forger(
      cluster_->world().AddMachine("forger").control(),
      {.nodes = {cluster_->AddressOf("a")}, .metadata = {{"troupe-read-by-node", "true"}}});
  auto screen = forger.Observe<NewsScreen>();
  EXPECT_THAT(Refusal(GetTopic<News>(forger, "daily").Subscribe(screen)),
              HasSubstr("not allowed: Topic.read"));
}

TEST_P(TopicTrustTest, AClientRemovesOnlyItsOwnMembersOfAGroup) {
  registry_.Host<Group>();
  Begin();
  auto group = GetGroup<News>(*client_, "all");
  EXPECT_THAT(Refusal(group.Join(Any(77))), HasSubstr("of a type that some node hosts"));
  cluster_->Await(group.Join(At("ann")));
  Client eve(cluster_->world().AddMachine("eve").control(),
             {.nodes = {cluster_->AddressOf("a")}, .metadata = {{kAuthorization, "eve"}}});
  auto hers = GetGroup<News>(eve, "all");
  EXPECT_TRUE(cluster_->Await(hers.Join(At("eve"))));
  EXPECT_THAT(Refusal(hers.Leave(At("ann"))), HasSubstr("another caller"));
  EXPECT_TRUE(cluster_->Await(hers.Leave(At("eve"))));
}

struct RightToRead final : Module, Authorizer {
  explicit RightToRead(std::shared_ptr<bool> flag) : gone(std::move(flag)) {}
  std::optional<kj::Exception> WhyNot(const CallMetadata& caller,
                                      const Right& right) const override {
    if (!*gone || right.method != "Topic.read" || Credentials(caller).empty()) return std::nullopt;
    return Failed("not allowed", ErrorCode::kNotAllowed);
  }
  uint64_t version() const override { return *gone ? 2 : 1; }
  std::shared_ptr<bool> gone;
};

TEST_P(TopicTrustTest, AWaitingReaderGetsNothingAfterItsRightHasGone) {
  const auto gone = std::make_shared<bool>(false);
  registry_.With<RightToRead>(gone);
  Begin();
  auto screen = client_->Observe<NewsScreen>();
  const auto subscription = cluster_->Await(Daily().Subscribe(screen));
  for (const bool is_gone : {false, true}) {
    *gone = is_gone;
    Publish();
    cluster_->Run(absl::Seconds(1));
    EXPECT_EQ(subscription.next(), 2u);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, TopicTrustTest, ::testing::Range<uint64_t>(1, 3));

}  // namespace
}  // namespace troupe
