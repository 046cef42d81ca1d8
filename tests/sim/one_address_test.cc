// Tests of clients that reach their cluster only through one node, or through a load balancer.
#include "cluster_fixture.h"
#include "lobby.h"
#include "troupe/actors/client_access.h"
#include "troupe/rpc/link.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

// Listens at `address`, and forwards each connection to the next of `targets`.
class Forwarder final : private kj::TaskSet::ErrorHandler {
 public:
  Forwarder(Host& host, const std::string& address, std::vector<std::string> targets)
      : host_(host), targets_(std::move(targets)), listener_(*host.network().Listen(address)) {
    tasks_.add(Accept());
  }
  size_t connections = 0;

 private:
  kj::Promise<void> Accept() {
    return listener_->Accept().then([this](Accepted&& accepted) {
      tasks_.add(Forward(kj::mv(accepted.stream)).AsPromise());
      return Accept();
    });
  }
  Task<void> Forward(kj::Own<kj::AsyncIoStream> in) {
    auto dialing =
        host_.network().Dial(targets_[connections++ % targets_.size()], absl::Seconds(1));
    auto out = co_await dialing;
    if (out.outcome != DialOutcome::kConnected) co_return;
    auto pumping = in->pumpTo(*out.stream).exclusiveJoin(out.stream->pumpTo(*in));
    co_await pumping;
  }
  void taskFailed(kj::Exception&&) override {}

  Host& host_;
  const std::vector<std::string> targets_;
  kj::Own<Listener> listener_;
  kj::TaskSet tasks_{*this};
};

class CountingGuest final : public Guest::Actor {
 public:
  uint64_t heard = 0;

 private:
  Task<uint64_t> Said(std::string, std::string) override { co_return ++heard; }
};

class OneAddressTest : public ClusterFixture {
 protected:
  OneAddressTest() { registry_.Host<LobbyActor>(); }

  // Starts a client that knows only a forwarder to `relays`. The nodes' own addresses swallow its
  // packets or refuse them, depending on the seed.
  void StartBehind(const std::vector<std::string>& relays) {
    Start({"a", "b", "c"});
    auto& world = cluster_->world();
    std::vector<std::string> targets;
    for (const auto& relay : relays) targets.push_back(cluster_->AddressOf(relay));
    Host& box = world.AddMachine("box").control();
    forwarder_ = std::make_unique<Forwarder>(box, cluster_->AddressOf("box"), targets);
    Host& host = world.AddMachine("app").control();
    for (const auto& node : cluster_->names()) {
      GetParam() % 2 == 0 ? world.Partition("app", node) : world.Refuse("app", node);
    }
    app_ = std::make_unique<Client>(host, ClientOptions{.nodes = {cluster_->AddressOf("box")}});
    client_ = app_.get();
  }
  void OpenDirectRoutes() {
    cluster_->Heal();
    for (const auto& node : cluster_->names()) cluster_->world().Allow("app", node);
  }
  absl::Duration TimeOfCallsToAllNodes() {
    const absl::Time begun = cluster_->world().Now();
    for (int i = 0; i < 16; ++i) Add(absl::StrCat("probe", i));
    return cluster_->world().Now() - begun;
  }
  Dialed AskRelayFor(const std::string& node, std::optional<Id128> id = {}) {
    const Route route(cluster_->AddressOf("a"), id.value_or(cluster_->NewestMap()->cluster), node);
    return cluster_->Await(DialRoute(ClientAccess(*client_).host(), route, absl::Seconds(2)));
  }
  void SendPreamble(Dialed& dialed, LinkKind kind) {
    const Preamble preamble = MakePreamble(kind, 0, false);
    cluster_->Await(dialed.stream->write(preamble.bytes, sizeof preamble.bytes));
  }
  bool EndsWithin(Dialed& dialed, absl::Duration limit) {
    char byte;
    return cluster_->TryAwait(dialed.stream->tryRead(&byte, 1, 1), limit) == 0u;
  }

  std::unique_ptr<Forwarder> forwarder_;
  std::unique_ptr<Client> app_;
};

TEST_P(OneAddressTest, CallsAndObserversWorkAtOnceThroughOneNode) {
  StartBehind({"b"});
  EXPECT_LT(TimeOfCallsToAllNodes(), absl::Milliseconds(300));
  auto guest = app_->Observe<CountingGuest>();
  for (int i = 0; i < 12; ++i) {
    auto lobby = app_->Get<Lobby>(absl::StrCat(i));
    cluster_->Await(lobby.Join("me", guest.ref()));
    cluster_->Await(lobby.Say("ann", "hello"));
  }
  EXPECT_EQ(guest->heard, 12u);
  cluster_->Run(absl::Minutes(5));
  EXPECT_EQ(forwarder_->connections, 4u) << "one to the seed, and one for each node";
}

TEST_P(OneAddressTest, KillsBehindABalancerLoseAndDoubleNothing) {
  StartBehind({"a", "b", "c"});
  Traffic traffic;
  DriveMany(traffic, 8);
  for (const char* node : {"a", "b", "c"}) {
    cluster_->Run(absl::Seconds(1));
    cluster_->Kill(node);
    EXPECT_LT(TimeOfCallsToAllNodes(), absl::Seconds(1)) << node;
    cluster_->Restart(node);
    EXPECT_TRUE(cluster_->AwaitStable());
  }
  StopAndCheck(traffic);
}

TEST_P(OneAddressTest, CallsSurviveAPowerCutBehindABalancer) {
  StartBehind({"a", "b", "c"});
  Traffic traffic;
  DriveMany(traffic, 8);
  cluster_->Run(absl::Seconds(1));
  cluster_->PowerOff(cluster_->names()[GetParam() % 3]);
  cluster_->Run(absl::Seconds(12));
  StopAndCheck(traffic);
}

TEST_P(OneAddressTest, TheClientChangesToTheDirectRouteWhenThatWorks) {
  StartBehind({"a"});
  Traffic traffic;
  DriveMany(traffic, 8);
  cluster_->Run(absl::Seconds(1));
  EXPECT_FALSE(ClientAccess(*app_).RouteTo("b").value().is_direct());
  OpenDirectRoutes();
  cluster_->Run(absl::Seconds(5));
  forwarder_ = nullptr;
  EXPECT_TRUE(ClientAccess(*app_).RouteTo("b").value().is_direct());
  StopAndCheck(traffic);
}

TEST_P(OneAddressTest, AClientWithDirectRoutesAsksNoRelayEvenWhenANodeDies) {
  StartBehind({"a"});
  OpenDirectRoutes();
  TimeOfCallsToAllNodes();
  cluster_->Kill("b");
  TimeOfCallsToAllNodes();
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(forwarder_->connections, 1u);
}

TEST_P(OneAddressTest, TheClientFollowsANewClusterBehindItsAddress) {
  StartBehind({"a", "b", "c"});
  EXPECT_EQ(Add("x"), 1u);
  for (const char* node : {"a", "b", "c"}) cluster_->Kill(node);
  for (const char* node : {"a", "b", "c"}) cluster_->Restart(node);
  cluster_->Run(absl::Seconds(15));
  EXPECT_EQ(Add("x"), 1u);
}

TEST_P(OneAddressTest, ARelayLeadsOnlyToMembersAndSaysWhyNot) {
  Start({"a", "b", "c"});
  EXPECT_THAT(AskRelayFor(cluster_->AddressOf("b")).detail, HasSubstr("knows no such member"));
  EXPECT_THAT(AskRelayFor("b", Id128{1, 2}).detail, HasSubstr("is not in the client's cluster"));
  auto chain = AskRelayFor("b");
  SendPreamble(chain, LinkKind::kRelay);
  EXPECT_TRUE(EndsWithin(chain, absl::Seconds(1)));
  cluster_->Kill("c");
  EXPECT_THAT(AskRelayFor("c").detail, HasSubstr("node a cannot reach it either"));
}

TEST_P(OneAddressTest, ARelayBoundsItsConnectionsAndEndsSilentOnes) {
  Start({"a", "b", "c"});
  std::vector<Dialed> all;
  do all.push_back(AskRelayFor("b"));
  while (all.back().outcome == DialOutcome::kConnected && all.size() < 1000);
  EXPECT_THAT(all.back().detail, HasSubstr("passes on too many connections"));
  cluster_->Run(kHelloLimit);
  auto last = AskRelayFor("b");
  ASSERT_EQ(last.outcome, DialOutcome::kConnected);
  cluster_->PowerOff("b");
  SendPreamble(last, LinkKind::kData);
  EXPECT_TRUE(EndsWithin(last, absl::Minutes(5)));
}

TEST_P(OneAddressTest, AClientThatKeepsHangingUpDoesNotUseUpTheRelaysPorts) {
  Start({"a", "b", "c"});
  for (const char* end : {"client", "b"})
    cluster_->world().SetLink("a", end, {.latency_max = SimLink().latency_min});
  int dials = 0;
  while (dials < 3000 && AskRelayFor("b").outcome == DialOutcome::kConnected) ++dials;
  EXPECT_LT(dials, 3000);
  client_ = &cluster_->AddClient("other");
  for (int i = 0; i < 30; ++i) ASSERT_EQ(AskRelayFor("b").outcome, DialOutcome::kConnected);
}

INSTANTIATE_TEST_SUITE_P(Seeds, OneAddressTest, ::testing::Range<uint64_t>(1, 7));

}  // namespace
}  // namespace troupe
