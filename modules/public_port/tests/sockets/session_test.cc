// A session through several connections (socket/README.md S1 to S5, S7, S9).
#include <list>

#include "socket_fixture.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class SessionTest : public SocketFixture {
 protected:
  static constexpr char kFirst[] = ",'oldest':1", kAgain[] = ",'oldest':1,'retried':true";

  std::string ReadStall(const std::string& key) {
    return Login("reader", "c")
        .Ask("{'type':'call','id':1,'path':'/actors/Stall/", key, "/value'}");
  }
};

TEST_P(SessionTest, ARetryGetsTheAnswerOfItsOwnUser) {
  Start();
  EXPECT_EQ(Login("ann", "a", 1).Ask(Add(1, "hall", kFirst)), Value(1, 1));
  EXPECT_EQ(Login("bob", "b", 9).Ask(Add(1, "hall", kAgain)), Value(1, 2));
  cluster_->Run(absl::Seconds(20));  // The next token is another.
  auto ann = Login("ann", "c", 2);
  EXPECT_EQ(ann.Ask(Add(1, "hall", kAgain)), Value(1, 1));
  EXPECT_THAT(ann.Ask(Add(1, "hall", kFirst)), HasSubstr("expected a call of a session"));
  EXPECT_THAT(Login("ann").Ask(Add(1, "hall", kAgain)),
              HasSubstr("expected a session in the hello"));
}

TEST_P(SessionTest, ARetryIsNeverRefused) {
  Start();
  Login("ann", "a", 1).Ask(Add(1, "hall", kFirst));
  auto ann = Login("ann", "b", 2, "attic");
  EXPECT_THAT(ann.Ask(Add(1, "hall", kAgain)),
              HasSubstr("the call may have run on an earlier connection"));
  EXPECT_THAT(ann.Ask("{'type':'call','id':2,'path':'/actors/Stall/x/refuse'", kAgain, "}"),
              HasSubstr("'kind':'failed'"));
}

TEST_P(SessionTest, NorByAnInterceptor) {
  struct Bouncer final : Interceptor {
    void Before(CallInfo& call) override {
      if (call.method == "Stall.add") throw Error("not now");
    }
  };
  registry_.Intercept(std::make_shared<Bouncer>());
  Start();
  EXPECT_THAT(Login("ann", "a", 1).Ask(Add(1, "hall", kFirst)), HasSubstr("'kind':'failed'"));
  EXPECT_THAT(Login("ann", "b", 2).Ask(Add(1, "hall", kAgain)),
              HasSubstr("the call may have run on an earlier connection"));
}

TEST_P(SessionTest, AnOldConnectionCannotRetryACallWhoseAnswerIsDropped) {
  Start({"a", "b", "c", "d"});
  const std::string primary = cluster_->PrimaryOf({capnp::typeId<Stall>(), "ann"});
  auto others = cluster_->names();
  std::erase(others, primary);
  auto old = Login("ann", others[0], 1), young = Login("ann", others[1], 2);
  EXPECT_EQ(young.Ask(Add(1, "ann", kAgain)), Value(1, 1));
  EXPECT_EQ(young.Ask(Add(2, "ann", ",'oldest':2")), Value(2, 2));
  cluster_->Kill(primary);
  EXPECT_THAT(old.Ask(Add(1, "ann", ",'oldest':1,'timeout':5")), HasSubstr("'status':504"));
  EXPECT_EQ(young.Ask(Add(3, "ann", ",'oldest':3")), Value(3, 3));
}

TEST_P(SessionTest, ACallThatIsMinutesOnItsWayDoesNotRunAgain) {
  Start();
  auto old = Login("ann", "a", 1);
  EXPECT_EQ(Login("ann", "b", 2).Ask(Add(1, "ann", kAgain)), Value(1, 1));
  for (int i = 0; i < 24; ++i) {  // What it has sent before trickles in.
    old.Say("{'type':'unsubscribe','id':9}");
    cluster_->Run(absl::Seconds(5));
  }
  old.Say(Add(1, "ann", kFirst));
  cluster_->Run(absl::Seconds(1));
  EXPECT_EQ(ReadStall("ann"), Value(1, 1));
}

TEST_P(SessionTest, AUserStaysThroughAKillAndLeavesAtOnceWithAGoodbye) {
  Start();
  const char* join = "{'type':'join','id':1,'path':'/actors/Stall/shop'}";
  auto old = Login("ann", "a", 1), young = Login("ann", "b", 2), bob = Login("bob", "c");
  bob.Ask(Subscribe(1));
  EXPECT_THAT(old.Ask(join), HasSubstr("result"));
  EXPECT_THAT(bob.Hear(), HasSubstr("ann joins"));
  cluster_->Kill("a");
  EXPECT_THAT(young.Ask(join), HasSubstr("result"));
  for (int i = 0; i < 2; ++i) EXPECT_EQ(bob.Hear(absl::Seconds(6)), "silence");
  young.tcp.Send(ClientFrame(0x88, ""));
  EXPECT_THAT(bob.Hear(absl::Seconds(1)), HasSubstr("ann leaves"));
}

TEST_P(SessionTest, OneUserCannotTakeAllWaitingCallsOfAWorker) {
  options_.users.allow = {"read Crier/*"};
  Start({"a", "b", "c"}, 1);
  std::list<SocketPeer> eve;
  for (int i = 0; i < 1024; ++i) {
    if (i % 256 == 0) eve.push_back(Login("eve"));
    ASSERT_THAT(
        eve.back().Ask("{'type':'subscribe','id':", i + 1, ",'path':'/topics/Crier/t", i, "'}"),
        HasSubstr("subscribed"));
  }
  eve.push_back(Login("eve"));
  EXPECT_THAT(
      eve.back().Ask(Subscribe(1)),
      HasSubstr("this user or address has too many subscriptions and presences; try again later"));
  auto ann = Login("ann");
  for (int id : {1, 2}) EXPECT_THAT(ann.Ask(Subscribe(id)), HasSubstr("subscribed"));
  eve.front().tcp.Send(ClientFrame(0x88, ""));
  cluster_->Run(absl::Milliseconds(100));
  EXPECT_THAT(eve.back().Ask(Subscribe(1)), HasSubstr("subscribed"));
}

TEST_P(SessionTest, ASilentClientIsClosed) {
  Start();
  auto ann = Login("ann");
  EXPECT_THAT(ann.tcp.ReadUntil("25 s"), HasSubstr("expected a pong for a ping"));
}

TEST_P(SessionTest, ANodeThatIsCutOffOrDrainsSendsItsSocketsAway) {
  Start({"a", "b", "c", "d", "e"});
  auto ann = Login("ann", "a"), bob = Login("bob", "b");
  for (const char* other : {"b", "c", "d", "e"}) cluster_->Partition("a", other);
  const absl::Time cut = Now();
  EXPECT_THAT(ann.Hear(), HasSubstr("'status':503"));
  EXPECT_LT(Now() - cut, absl::Seconds(4));
  EXPECT_THAT(ann.Hear(), StartsWith("close 1013"));
  cluster_->Leave("b");
  EXPECT_THAT(bob.Hear(absl::Milliseconds(300)), HasSubstr("'status':503"));
}

TEST_P(SessionTest, SocketsStayUntilTheShardsOfTheirNodeHaveMoved) {
  Start();
  const std::string primary = cluster_->PrimaryOf({capnp::typeId<Stall>(), "ann"});
  auto ann = Login("ann", primary);
  ann.Say("{'type':'call','id':1,'path':'/actors/Stall/ann/slow','params':{'ms':1500}}");
  cluster_->Run(absl::Milliseconds(100));
  cluster_->Leave(primary);
  EXPECT_THAT(ann.Hear(), HasSubstr("'type':'result'"));
  EXPECT_THAT(ann.Hear(), HasSubstr("'status':503"));
}

TEST_P(SessionTest, SocketsStayWhileTheWholeClusterLacksReplicas) {
  HostPlaza(registry_);
  registry_.With<PublicPort>(options_);
  sim::ClusterOptions options{.seed = GetParam()};
  options.config.min_isr_setting = 3;
  cluster_ = std::make_unique<sim::Cluster>(options, registry_);
  ASSERT_TRUE(cluster_->AwaitStable());
  auto ann = Login("ann");
  cluster_->Kill("b");
  cluster_->Run(absl::Seconds(5));
  ASSERT_THAT(Ask(Get("/ready")), HasSubstr(" 503 "));
  EXPECT_EQ(ann.Ask("{'type':'ping'}"), "{'type':'pong'}");
}

// In each round, ann sends calls and messages, a node fails, and she retries them all elsewhere.
class SessionFaultsTest : public SessionTest {
 protected:
  static constexpr int kEach = 12, kSubscription = 1'000'000;

  void Reconnect(const std::string& node) {
    peers_.push_back(Login("ann", node_ = node, int(peers_.size()) + 1));
    peers_.back().Say(Subscribe(kSubscription, place_));
  }
  void SendCall(int id, int oldest, const char* more) {
    const std::string numbers = absl::StrCat(",'oldest':", oldest, more);
    peers_.back().Say(id % 2 == 0 ? Add(id, "ann", numbers)
                                  : Publish(id, absl::StrCat(id / 2 + 1), numbers));
  }
  void Harm(const std::string& node) {
    switch (random_.Below(4)) {
      case 0:
        return cluster_->Kill(node);
      case 1:
        return cluster_->Pause(node);
      case 2:
        return cluster_->Isolate(node);
      default:
        return cluster_->Partition("phone", node);
    }
  }
  void Mend(const std::string& node) {
    cluster_->Heal();
    if (!cluster_->has(node)) cluster_->Restart(node);
    if (cluster_->paused(node)) cluster_->Resume(node);
  }
  void HearAll(int last) {
    while (answered_ < last || heard_ < last / 2) {
      const std::string text = peers_.back().Hear();
      if (text.starts_with("{'type':'result'")) {
        const int id = std::stoi(text.substr(text.find("'id':") + 5));
        ASSERT_THAT(text, testing::EndsWith(absl::StrCat(":", (id + 1) / 2, "}}")));
        ++answered_;
      } else if (!text.starts_with("{'type':'subscribed'")) {
        ASSERT_THAT(text, HasSubstr(absl::StrCat("'text':'", ++heard_, "'")));
        place_ = PlaceIn(text);
      }
    }
  }

  Random random_{GetParam()};
  std::list<SocketPeer> peers_;  // The old ones stay open.
  std::string node_, place_;
  int answered_ = 0, heard_ = 0;
};

TEST_P(SessionFaultsTest, CallsAndMessagesComeOnceAndInOrder) {
  Start();
  Reconnect("a");
  place_ = PlaceIn(peers_.back().Hear());
  for (int first = 1; first < 10 * kEach; first += kEach) {
    auto nodes = cluster_->names();
    const std::string victim = random_.Chance(0.5) ? node_ : nodes[random_.Below(3)];
    for (int id = first, fatal = first + int(random_.Below(kEach)); id < first + kEach; ++id) {
      SendCall(id, first, "");
      cluster_->Run(absl::Microseconds(random_.Below(600)));
      if (id == fatal) Harm(victim);
    }
    std::erase(nodes, victim);
    Reconnect(nodes[random_.Below(2)]);
    for (int id = first; id < first + kEach; ++id) SendCall(id, first, ",'retried':true");
    if (random_.Chance(0.3)) Mend(victim);
    ASSERT_NO_FATAL_FAILURE(HearAll(first + kEach - 1));
    Mend(victim);
    cluster_->Run(absl::Seconds(2));
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  EXPECT_EQ(ReadStall("ann"), Value(1, answered_ / 2));
}

INSTANTIATE_TEST_SUITE_P(Seeds, SessionTest, ::testing::ValuesIn(SeedsOr(1, 1)));
INSTANTIATE_TEST_SUITE_P(Seeds, SessionFaultsTest, ::testing::ValuesIn(SeedsOr(1, 4)));

}  // namespace
}  // namespace troupe
