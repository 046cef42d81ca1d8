// An anonymous client with few rights sends valid requests by HTTP and by plain Cap'n Proto, and
// hangs up at any moment. The demands are those of fuzz_test.cc.
#include "capnp/rpc-twoparty.h"
#include "hostile_fixture.h"
#include "seeds.h"
#include "troupe/actors/calls/capnp_version.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/gateway.capnp.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/queries/queries.h"

namespace troupe {
namespace {

constexpr char kHonestToken[] = "the-token-of-the-honest";

class HostileGatewaysTest : public HostileFixture {
 protected:
  struct Connection {
    kj::Own<kj::AsyncIoStream> stream;
    kj::Own<capnp::TwoPartyClient> rpc = {};
    std::vector<kj::Promise<void>> open = {};
  };

  HostileGatewaysTest() {
    Begin(kNoRights, Options());
    AllowAnonymous("'Purse.look', 'Porter', 'Topic'");
  }
  ~HostileGatewaysTest() noexcept override {}

  void AllowAnonymous(const char* rules) {
    const auto text = absl::StrCat("anonymous = [", rules, "]\n[[principal]]\nname = 'honest'\n",
                                   "allow = ['*']\ntoken = '", kHonestToken, "'");
    static_cast<const Authorization*>(AuthorizerOf(registry_))
        ->Replace(Permissions::Parse(text, "file"));
  }
  template <typename T>
  T OneOf(std::initializer_list<T> all) {
    return all.begin()[random_.Below(all.size())];
  }
  // Ends a random earlier connection, whatever is open on it.
  Connection& Dial(const std::string& node) {
    auto dialed = cluster_->Await(
        ClientAccess(*client_).host().network().Dial(cluster_->AddressOf(node), absl::Seconds(1)));
    return connections_[random_.Below(std::size(connections_))].emplace(
        Connection{kj::mv(dialed.stream)});
  }
  void Keep(Connection& connection, kj::Promise<void> work) {
    connection.open.push_back(work.eagerlyEvaluate([](kj::Exception&&) {}));
  }

  static std::string Request(const std::string& line, const std::string& header,
                             const std::string& body) {
    return absl::StrCat(line, " HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n",
                        header, "\r\nContent-Length: ", body.size(), "\r\n\r\n", body);
  }
  static kj::Promise<std::string> StatusOf(kj::AsyncIoStream& stream, const std::string& requests) {
    auto text = std::make_shared<std::string>(requests);
    return stream.write(text->data(), text->size())
        .then([&stream, text] { return stream.read(text->data(), sizeof "HTTP/1.1 200"); })
        .then([text] { return text->substr(sizeof "HTTP/1.1", 3); });
  }
  std::string SomeRequest() {
    std::string line = OneOf({"POST", "POST", "POST", "GET", "DELETE"});
    line += OneOf({" /actors", " /actors", " /webhooks", " /topics", " /schemas"});
    const bool of_purse = random_.Chance(0.5);
    line += of_purse ? "/Purse" : "/Porter";
    line += OneOf({"/p0", "/p1", "/new", "/%1B%5B2J%FF", ""});
    line += of_purse ? OneOf({"", "/look", "/deposit"})
                     : OneOf({"", "/byTell", "/byWorkflow", "/keepWatch", "/knock", "/doze"});
    const char* header = OneOf({"Idempotency-Key: k", "Request-Timeout: 300", "Last-Event-ID: 9",
                                "Authorization: Bearer x", "troupe-user: user:x",
                                "troupe-certificate: troupe-node"});
    return Request(line, header,
                   OneOf({"", "{}", R"({"amount":1})", R"({"id":"1","to":"Porter/p1"})",
                          R"({"id":"2","to":"Purse/p1"})"}));
  }
  void UseHttp(Connection& connection) {
    std::string requests = SomeRequest();
    while (random_.Chance(0.6)) requests += SomeRequest();
    Keep(connection, StatusOf(*connection.stream, requests).then([this](std::string status) {
      served_ += status == "200";
    }));
  }

  static capnp::Capability::Client ActorAt(Connection& connection, const ActorId& actor) {
    if (connection.rpc.get() == nullptr)
      connection.rpc = kj::heap<capnp::TwoPartyClient>(*connection.stream);
    auto ask = connection.rpc->bootstrap().castAs<gateway::Node>().actorRequest();
    ask.setType(actor.type);
    ask.setKey(kj::arrayPtr(actor.key.data(), actor.key.size()).asBytes());
    return ask.send().getActor();
  }
  ActorId SomeActor() {
    return {OneOf({capnp::typeId<Purse>(), capnp::typeId<Porter>(), kUnhostedType}),
            OneOf({"p0", "p1", "new", "\x1b[2J\xff"})};
  }
  void UseRpc(Connection& connection) {
    struct OwnObject final : Porter::Server {};
    do {
      const ActorId actor = SomeActor();
      const bool of_framework = random_.Chance(0.2);
      const uint16_t method =
          of_framework ? OneOf({kEraseMethod, kTransactedMethod, kFinishMethod, kImportMethod})
                       : static_cast<uint16_t>(random_.Below(7));
      auto callee = ActorAt(connection, actor);
      auto call = TypelessRequest(callee, of_framework ? kActivationInterface : actor.type, method);
      call.initAs<Porter::ByTellParams>().setTo(
          random_.Chance(0.2) ? Porter::Client(kj::heap<OwnObject>())
                              : ActorAt(connection, SomeActor()).castAs<Porter>());
      Keep(connection, call.send().then([this](auto&&) { ++served_; }));
    } while (random_.Chance(0.7));
  }

  void Fuzz(const std::function<void(Connection&)>& use) {
    uint64_t deposits = kPurses;
    for (int i = 0; i < 300; ++i, ++deposits) {
      if (i == 100) cluster_->Kill("c", SimDiskAfter::kKeep);
      if (i == 200) cluster_->Restart("c");
      use(Dial(OneOf({"a", i < 100 ? "c" : "b"})));
      Wait(At("p0")
               .WithMetadata(kAuthorization, kHonestToken)
               .WithDeadline(absl::Seconds(5))
               .Deposit(0));
      cluster_->Run(absl::Milliseconds(random_.Below(40)));
    }
    cluster_->Run(absl::Minutes(1));
    AllowAnonymous("'*'");
    EXPECT_GT(served_, 0u);
    EXPECT_EQ(Waits(), "");
    EXPECT_EQ(Logged(Letter::Kind::kCall) + Logged(Letter::Kind::kAsk), 0u);
    EXPECT_EQ(Status().find('\x1b'), std::string::npos);
    for (uint64_t i = 0; i < kPurses; ++i) deposits -= Look(Name(i)).deposits;
    EXPECT_EQ(deposits, 0u);
    EXPECT_EQ(cluster_->Await(ActorQueries(*client_).Count<Purse>()), kPurses);
  }

  Random random_{GetParam()};
  size_t served_ = 0;
  std::optional<Connection> connections_[16];
};

TEST_P(HostileGatewaysTest, HttpStopsNobodyAndLeavesNothingRunning) {
  Fuzz([this](Connection& connection) { UseHttp(connection); });
}

TEST_P(HostileGatewaysTest, PlainCapnpStopsNobodyAndLeavesNothingRunning) {
  Fuzz([this](Connection& connection) { UseRpc(connection); });
}

TEST_P(HostileGatewaysTest, OnePrincipalLeavesRoomForTheCallsOfOthers) {
  for (const std::string& node : cluster_->names())
    cluster_->world().SetMemory(node, 20'000'000, [] { return 14'000'000; });
  auto dozing = client_->Get<Porter>("sleepy").Doze();
  cluster_->Run(absl::Seconds(2));
  const std::string node = cluster_->PrimaryOf({capnp::typeId<Porter>(), "sleepy"});
  const std::string body = R"({"id":")" + std::string(100'000, 'x') + R"(","to":"Porter/p1"})";
  for (int i = 0; i < 40; ++i) {
    Connection& connection = Dial(node);
    Keep(connection, StatusOf(*connection.stream,
                              Request("POST /actors/Porter/sleepy/byTell", "Accept: */*", body))
                         .ignoreResult());
    cluster_->Run(absl::Milliseconds(20));
  }
  const std::string honest = Request("POST /actors/Porter/x/byTell",
                                     absl::StrCat("Authorization: Bearer ", kHonestToken), body);
  EXPECT_EQ(cluster_->Await(StatusOf(*Dial(node).stream, honest)), "200");
}

INSTANTIATE_TEST_SUITE_P(Seeds, HostileGatewaysTest,
                         ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 50))));

}  // namespace
}  // namespace troupe
