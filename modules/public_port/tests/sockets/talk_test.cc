// One connection: its messages, rights and limits (socket/README.md S6 to S8).
#include "socket_fixture.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

class SocketTalkTest : public SocketFixture {
 protected:
  void StartWithMemory(uint64_t bytes) {
    Start({"a"}, 1);
    cluster_->world().SetMemory("a", bytes, [] { return 0; });
    cluster_->Run(absl::Seconds(2));
  }
};

TEST_P(SocketTalkTest, OnlyAProperUpgradeOpensASocket) {
  Start();
  const std::string proper = absl::StrCat(kUpgrade, kKey);
  EXPECT_THAT(Ask(Get("/socket")),
              AllOf(HasSubstr("426 Upgrade"), HasSubstr("expected an upgrade to WebSocket 13")));
  EXPECT_THAT(Ask(Get("/socket", kUpgrade)), HasSubstr("expected 16 bytes in base64"));
  SocketPeer hasty{Connect()};
  EXPECT_THAT(hasty.tcp.Ask(Get("/socket", proper) + ClientFrame(0x89, "hi")), HasSubstr(" 101 "));
  EXPECT_EQ(hasty.Hear(), "pong hi");
  hasty.tcp.Send(ClientFrame(0x88, "\x03\xe8") + ClientFrame(0x89, "late"));
  EXPECT_EQ(hasty.Hear(), "close 1000 ");
  EXPECT_EQ(hasty.Hear(), "silence");
  EXPECT_TRUE(hasty.tcp.ended);
}

TEST_P(SocketTalkTest, AStrangerGetsLittleTimeAndMemory) {
  Start();
  EXPECT_THAT(Open().Ask(Add(1, "ann")), HasSubstr("first, and only once"));
  EXPECT_THAT(Open().Ask("{'type':'hello','token':'a.b.c'}"), HasSubstr("'status':401"));
  EXPECT_THAT(Open().Ask(std::string(20'000, ' ')), StartsWith("close 1009"));
  EXPECT_THAT(Open().Hear(absl::Seconds(11)), HasSubstr("expected a hello within 10 s"));
  auto anonymous = Open();
  anonymous.Ask("{'type':'hello'}");
  EXPECT_THAT(anonymous.Ask("{'type':'join','id':1,'path':'/actors/Stall/x'}"),
              HasSubstr("only users can join"));
}

TEST_P(SocketTalkTest, EachRequestIsJudged) {
  Start();
  auto ann = Login("ann", "a", 0, "attic");
  for (const auto& forbidden : {Add(1, "bob"), Subscribe(1), Publish(1, "hi")})
    EXPECT_THAT(ann.Ask(forbidden), HasSubstr("'status':403"));
  for (const char* hidden : {"Stall/ann/secret", "Stall/ann/nothing", "Topic/hall/publish"})
    EXPECT_THAT(ann.Ask("{'type':'call','id':1,'path':'/actors/", hidden, "'}"),
                HasSubstr("'status':404"));
  EXPECT_THAT(ann.Ask("{'type':'schema','id':1}"),
              AllOf(HasSubstr("/add"), Not(HasSubstr("secret"))));
  EXPECT_EQ(ann.Ask(Add(1, "ann")), Value(1, 1));
  EXPECT_EQ(ann.Ask(Add(1, "ann")), Value(1, 2)) << "without a session, an id is only a label";
  EXPECT_THAT(ann.Ask("{'type':'token','token':'", Token("bob"), "'}"),
              HasSubstr("of the same user"));
  EXPECT_THAT(ann.Hear(), StartsWith("close 1008"));
}

TEST_P(SocketTalkTest, ARuleThatAsksABusyActorDelaysOnlyTheCallsToIt) {
  options_.users.allow = {"Stall.add/* if Stall.welcomes", "read Crier/* if Stall.welcomes",
                          "Stall.slow/*", "Stall.value/*"};
  Start();
  auto ann = Login("ann"), bob = Login("bob");
  bob.Say("{'type':'call','id':1,'path':'/actors/Stall/hall/slow','params':{'ms':2000}}");
  cluster_->Run(absl::Milliseconds(300));
  const absl::Time begun = Now();
  ann.Say(Add(1, "hall"));
  ann.Say("{'type':'call','id':2,'path':'/actors/Stall/hall/value'}");
  EXPECT_EQ(ann.Ask(Add(3, "ann")), Value(3, 1));
  bob.Say(Subscribe(2));
  EXPECT_EQ(bob.Ask(Add(3, "bob")), Value(3, 1));
  EXPECT_LT(Now() - begun, absl::Seconds(1));
  EXPECT_THAT(ann.Hear() + ann.Hear(), AllOf(HasSubstr(Value(1, 2)), HasSubstr(Value(2, 2))));
  EXPECT_THAT(bob.Hear() + bob.Hear(), HasSubstr("subscribed"));
}

TEST_P(SocketTalkTest, ACallOutlastsAQuestionThatGetsNoAnswerInTime) {
  options_.users.allow = {"Stall.add/* if Stall.welcomes", "Stall.slow/*"};
  Start();
  auto bob = Login("bob");
  bob.Say("{'type':'call','id':1,'path':'/actors/Stall/hall/slow','params':{'ms':7000}}");
  cluster_->Run(absl::Milliseconds(300));
  EXPECT_EQ(Login("ann").Ask(Add(1, "hall")), Value(1, 2));
}

TEST_P(SocketTalkTest, ACallThatIsHeldBeyondItsTimeoutDoesNotRun) {
  options_.users.allow = {"Stall.add/* if Stall.welcomes", "Stall.slow/*"};
  Start();
  auto bob = Login("bob"), ann = Login("ann");
  bob.Say("{'type':'call','id':1,'path':'/actors/Stall/hall/slow','params':{'ms':3000}}");
  cluster_->Run(absl::Milliseconds(300));
  ann.Say(Add(1, "hall"));
  ann.Say("{'type':'call','id':2,'path':'/actors/Stall/hall/slow','params':{'ms':1},'timeout':1}");
  EXPECT_THAT(ann.Hear(), HasSubstr("'status':503"));
  EXPECT_EQ(ann.Hear(), Value(1, 2));
  EXPECT_EQ(ann.Ask(Add(3, "hall")), Value(3, 3));
}

TEST_P(SocketTalkTest, TheSchemaHasTheMessagesThatUsersMayOnlyRead) {
  options_.users.allow = {"read Crier/*"};
  Start();
  EXPECT_THAT(Login("ann").Ask("{'type':'schema','id':1}"), HasSubstr("Crier/{name}/said"));
}

TEST_P(SocketTalkTest, AKeyIsTheSameAsByHttp) {
  Start();
  EXPECT_EQ(Login("ann").Ask(Add(1, "ann", ",'idempotencyKey':'k'")), Value(1, 1));
  EXPECT_THAT(Ask(Post("/actors/Stall/ann/add", R"({"by":1})",
                       As(Token("ann")) + "Idempotency-Key: k\r\n")),
              HasSubstr(R"({"value":1})"));
}

TEST_P(SocketTalkTest, ASubscriptionEndsWithItsRightOrItsToken) {
  Start();
  auto ann = Login("ann"), bob = Login("bob", "b");
  EXPECT_THAT(ann.Ask(Subscribe(1)), HasSubstr("subscribed"));
  ann.Ask("{'type':'token','token':'", Token("ann", "attic", absl::Seconds(30)), "'}");
  EXPECT_THAT(ann.Hear(), AllOf(HasSubstr("'id':1"), HasSubstr("'status':403")));
  EXPECT_THAT(bob.Ask(Publish(1, "private")), HasSubstr("'number':1"));
  EXPECT_THAT(ann.Hear(absl::Seconds(11)), HasSubstr("the token has expired"));
  EXPECT_THAT(ann.Hear(), StartsWith("close 1008"));
}

TEST_P(SocketTalkTest, ATabTooManyIsToldWhyItCannotJoin) {
  Start();
  std::vector<std::unique_ptr<SocketPeer>> tabs;
  for (int i = 0; i <= 16; ++i) {
    tabs.push_back(std::make_unique<SocketPeer>(Login("ann")));
    EXPECT_THAT(tabs.back()->Ask("{'type':'join','id':1,'path':'/actors/Stall/x'}"),
                HasSubstr(i < 16 ? "'result'" : "close one first"));
  }
}

TEST_P(SocketTalkTest, AUserCannotJoinEverNewActors) {
  options_.users.allow.push_back("join Stall/*");
  Start();
  auto ann = Login("ann");
  std::string answer;
  int joined = 0;
  for (; joined < 1000; ++joined) {
    answer = ann.Ask("{'type':'join','id':1,'path':'/actors/Stall/x", joined, "'}");
    if (answer.find("'result'") == answer.npos) break;
    ann.Say("{'type':'leave','id':1}");
  }
  EXPECT_THAT(answer, HasSubstr("'status':429"));
  EXPECT_GE(joined, 256);
}

TEST_P(SocketTalkTest, LargeReadsFarBeyondTheRateAreRefusedInsteadOfWritten) {
  options_.users.allow.push_back("Stall.big/*");
  options_.limits.user_rate = 20;
  Start();
  auto ann = Login("ann");
  std::string calls;
  for (int id = 1; id <= 20; ++id) {
    calls += ClientFrame(
        0x81, absl::StrCat(R"({"type":"call","id":)", id,
                           R"(,"path":"/actors/Stall/x/big","params":{"bytes":200000}})"));
  }
  ann.tcp.Send(calls);
  EXPECT_THAT(ann.Hear().substr(0, 20), HasSubstr("'result'"));
  int refused = 0;
  for (int id = 2; id <= 20; ++id) refused += ann.Hear().find("'status':429") != std::string::npos;
  EXPECT_GE(refused, 10);
}

TEST_P(SocketTalkTest, SubscriptionsAreBounded) {
  Start();
  auto ann = Login("ann");
  for (int id = 1; id <= 256; ++id) ann.Ask(Subscribe(id));
  EXPECT_THAT(ann.Ask(Subscribe(257)), HasSubstr("subscriptions and presences on one socket"));
  ann.Say("{'type':'unsubscribe','id':1}");
  EXPECT_THAT(ann.Ask(Subscribe(257)), HasSubstr("subscribed"));
  EXPECT_THAT(ann.Ask(Subscribe(257)), HasSubstr("not in use"));
}

TEST_P(SocketTalkTest, AUserWithAllSubscriptionsYieldsHalfToAnother) {
  StartWithMemory(2 << 20);  // For 128.
  auto ann = Login("ann"), bob = Login("bob");
  for (int id = 1; id <= 128; ++id) ASSERT_THAT(ann.Ask(Subscribe(id)), HasSubstr("subscribed"));
  EXPECT_THAT(ann.Ask(Subscribe(129)), HasSubstr("too many subscriptions and presences"));
  EXPECT_THAT(ann.Ask("{'type':'join','id':130,'path':'/actors/Stall/x'}"), HasSubstr("429"));
  for (int id = 1; id <= 64; ++id) ASSERT_THAT(bob.Ask(Subscribe(id)), HasSubstr("subscribed"));
  EXPECT_THAT(bob.Ask(Subscribe(65)), HasSubstr("429"));
  EXPECT_THAT(ann.Hear(), StartsWith("{'type':'error','id':1,"));
}

TEST_P(SocketTalkTest, OnlyARetriedCallWaitsForTheLimitOfItsRule) {
  options_.users.allow.push_back("Stall.add/{user} limit 1/second");
  Start();
  auto ann = Login("ann", "a", 1);
  EXPECT_EQ(ann.Ask(Add(1, "ann", ",'oldest':1")), Value(1, 1));
  EXPECT_THAT(ann.Ask(Add(2, "ann", ",'oldest':1")), HasSubstr("too many requests of this kind"));
  EXPECT_EQ(Login("ann", "a", 2).Ask(Add(1, "ann", ",'oldest':1,'retried':true")), Value(1, 1));
}

TEST_P(SocketTalkTest, AUserGetsInWhileAnAnonymousNeighbourUsesUpTheRateOfTheirAddress) {
  options_.limits.address_rate = 2;
  Start();
  auto stranger = Open();
  stranger.Ask("{'type':'hello'}");
  for (int i = 0; i < 100; ++i) stranger.Say("{'type':'ping'}");
  const absl::Time begun = Now();
  for (const char* user : {"ann", "bob", "cid", "dan", "eli"})
    EXPECT_EQ(Login(user).Ask(Add(1, user)), Value(1, 1));
  EXPECT_LT(Now() - begun, absl::Milliseconds(400));
}

TEST_P(SocketTalkTest, SmallUnfinishedMessagesCountToo) {
  StartWithMemory(64 << 20);  // They get 20 MiB.
  std::vector<std::unique_ptr<SocketPeer>> slow;
  for (int i = 0; i < 380; ++i) {
    slow.push_back(std::make_unique<SocketPeer>(Login(absl::StrCat("user", i))));
    slow.back()->tcp.Send(ClientFrame(0x01, std::string(60'000, ' ')));
  }
  EXPECT_EQ(Login("ann").Ask(Add(1, "ann")), Value(1, 1));
  slow.front()->Hear(absl::Seconds(1));
  EXPECT_TRUE(slow.front()->tcp.ended);
}

TEST_P(SocketTalkTest, APresenceOutlastsTwoNewTokensWhoseQuestionsGetNoAnswer) {
  options_.users.allow = {"join Stall/* if Stall.welcomes", "Stall.slow/*"};
  options_.users.anonymous = {};
  Start();
  auto ann = Login("ann"), bob = Login("bob");
  EXPECT_THAT(ann.Ask("{'type':'join','id':1,'path':'/actors/Stall/hall'}"), HasSubstr("result"));
  bob.Say("{'type':'call','id':1,'path':'/actors/Stall/hall/slow','params':{'ms':25000}}");
  cluster_->Run(absl::Milliseconds(300));
  for (int i = 0; i < 3; ++i)
    EXPECT_THAT(ann.Ask("{'type':'token','token':'", Token("ann"), "'}"), HasSubstr("welcome"));
  EXPECT_THAT(ann.Hear(), AllOf(HasSubstr("'id':1"), HasSubstr("'status':503")));
}

TEST_P(SocketTalkTest, NoNumberHarmsTheNode) {
  Start();
  EXPECT_THAT(Open().Ask("0.00000000000000000001e-2147483639"), HasSubstr("one JSON object"));
  EXPECT_THAT(Login("ann").Ask(Add(1, "ann", ",'timeout':1e308")), HasSubstr("member timeout"));
}

TEST_P(SocketTalkTest, AReaderThatComesBackTooLateIsToldWhatItHasMissed) {
  Start();
  auto ann = Login("ann");
  ann.Ask(Publish(1, "hi"));
  ann.Ask(Subscribe(2, "5-100"));
  EXPECT_THAT(ann.Hear(), HasSubstr("'method':'missed'"));
}

TEST_P(SocketTalkTest, AFastUserIsSlowedDownAndLosesNothing) {
  options_.limits.user_rate = 10;
  Start();
  auto ann = Login("ann");
  const absl::Time begun = Now();
  for (int i = 0; i < 40; ++i) ann.tcp.Send(ClientFrame(0x8a, ""));
  for (int id = 1; id <= 40; ++id) ann.Say(Add(id, "ann"));
  EXPECT_EQ(Login("bob").Ask(Add(1, "bob")), Value(1, 1));
  EXPECT_LT(Now() - begun, absl::Seconds(1));
  for (int id = 1; id <= 40; ++id) ASSERT_EQ(ann.Hear(absl::Seconds(1)), Value(id, id));
  EXPECT_GT(Now() - begun, absl::Seconds(5));
}

TEST_P(SocketTalkTest, ACallBeyondTheOpenOnesWaits) {
  Start();
  auto ann = Login("ann");
  for (int id = 1; id <= 64; ++id)
    ann.Say("{'type':'call','id':1,'path':'/actors/Stall/", id, "/slow','params':{'ms':3000}}");
  EXPECT_EQ(ann.Ask(Add(2, "ann")), Value(1, 1));
  EXPECT_GE(ann.waits, 3);
}

TEST_P(SocketTalkTest, TheCallsOfClosedSocketsCountUntilTheyEnd) {
  Start({"a", "b", "c"}, 1);
  const absl::Time begun = Now();
  for (int socket = 0; socket < 4; ++socket) {
    auto ann = Login("ann");
    for (int i = 0; i < 64; ++i)
      ann.Say("{'type':'call','id':1,'path':'/actors/Stall/", 64 * socket + i,
              "/slow','params':{'ms':5000}}");
    ASSERT_EQ(ann.Ask("{'type':'ping'}"), "{'type':'pong'}");
  }
  EXPECT_EQ(Login("ann").Ask(Add(1, "ann")), Value(1, 1));
  EXPECT_GT(Now() - begun, absl::Seconds(4));
}

TEST_P(SocketTalkTest, TheOpenCallsOfAUserAreBoundedByHttpToo) {
  Start({"a", "b", "c"}, 1);
  for (int i = 0; i < 256; ++i) {
    PublicPeer peer = Connect();
    peer.Send(
        Post(absl::StrCat("/actors/Stall/", i, "/slow"), R"({"ms":20000})", As(Token("ann"))));
    cluster_->Run(absl::Milliseconds(10));
  }
  EXPECT_THAT(Ask(Post("/actors/Stall/ann/add", "{}", As(Token("ann")))),
              HasSubstr("has too many open calls"));
  EXPECT_EQ(Login("bob").Ask(Add(1, "bob")), Value(1, 1));
}

TEST_P(SocketTalkTest, AMessageNamesTheUserWhoHasPublishedIt) {
  Start();
  auto ann = Login("ann"), bob = Login("bob", "b");
  ann.Ask(Subscribe(1));
  bob.Ask(Publish(1, "I am cleo"));
  EXPECT_THAT(ann.Hear(), HasSubstr("'user':'bob','method':'said'"));
  bob.Ask("{'type':'join','id':2,'path':'/actors/Stall/x'}");
  EXPECT_THAT(ann.Hear(), AllOf(HasSubstr("bob joins"), Not(HasSubstr("'user'"))));
}

INSTANTIATE_TEST_SUITE_P(Seeds, SocketTalkTest, ::testing::ValuesIn(SeedsOr(1, 1)));

}  // namespace
}  // namespace troupe
