// The public port in a simulated cluster: it offers only what is public, limits its clients, and
// follows the life of its node.
#include <list>

#include "public_fixture.h"
#include "seeds.h"
#include "troupe/actors/node/public_files.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class PublicPortTest : public PublicFixture {
 protected:
  PublicPortTest() {
    for (const char* method : {"add", "value", "say", "slow", "refuse", "big", "meet"})
      options_.users.allow.push_back(absl::StrCat("Stall.", method, "/{user}"));
    options_.users.allow.insert(options_.users.allow.end(), {"Stall.add/all", "read Crier/{user}",
                                                             "publish Crier.said/{user}"});
    options_.users.jwt.secret = "0123456789abcdefghijklmnopqrstuvwxyz";
  }
  std::string Token(const std::string& user, int seconds = 3600) {
    const absl::Time now = cluster_->world().machine("a").control().clock().WallNow();
    return SignToken({user, {}, now + absl::Seconds(seconds)}, options_.users.jwt);
  }
  std::string Call(const std::string& user, const std::string& method, const std::string& body = "",
                   const std::string& more = "") {
    return Post("/actors/Stall/" + user + "/" + method, body, As(Token(user)) + more);
  }
  std::string Events(const std::string& user, int seconds = 3600) {
    return Get("/topics/Crier/" + user + "?access_token=" + Token(user, seconds));
  }
  static ::testing::Matcher<std::string> Is(int status, const std::string& text = "") {
    return AllOf(StartsWith(absl::StrCat("HTTP/1.1 ", status)), HasSubstr(text));
  }
};
INSTANTIATE_TEST_SUITE_P(Seeds, PublicPortTest, ::testing::ValuesIn(SeedsOr(1, 1)));

TEST_P(PublicPortTest, AUserWithManyNewTopicsIsStoppedAtHalfOfTheMemory) {
  Start({"a"});
  const auto use = [this](uint64_t percent) {
    cluster_->world().SetMemory("a", 20'000'000, [percent] { return 200'000 * percent; });
    cluster_->Run(absl::Seconds(2));
  };
  PublicPeer peer = Connect();
  const auto say = [&](const std::string& user, int topic) {
    return peer.Ask(Call(user, "say", absl::StrCat(R"({"text":"","topic":"t)", topic, "\"}")));
  };
  use(40);
  for (int topic = 0; topic < 200; ++topic) ASSERT_THAT(say("eve", topic), Is(200));
  use(50);
  // Her method stores nothing itself, so it is refused only once its one-way call has overdrawn.
  EXPECT_THAT(say("eve", 200), Is(200));
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(say("eve", 201), Is(507, "storage-quota"));
  EXPECT_THAT(peer.Ask(Call("eve", "value")), Is(200));
  EXPECT_THAT(say("ann", 200), Is(200));
}

TEST_P(PublicPortTest, AFloodOfBadTokensIsSlowedDownAndOthersAreNot) {
  Start({"a"}, 1);
  std::list<PublicPeer> flood;
  while (flood.size() < 300) flood.push_back(Connect());
  const absl::Time began = cluster_->world().Now();
  for (PublicPeer& peer : flood) peer.Send(Get("/actors/Stall/eve/value", As("a.b.c")));
  EXPECT_THAT(Ask(Call("ann", "value")), Is(200));
  EXPECT_LT(cluster_->world().Now() - began, absl::Milliseconds(50));
  for (PublicPeer& peer : flood) EXPECT_THAT(peer.ReadAnswer(), Is(401));
  EXPECT_GT(cluster_->world().Now() - began, absl::Milliseconds(290));
}

TEST_P(PublicPortTest, AFloodThatNoLimitCountsIsSlowedDownAndOthersAreNot) {
  options_.limits.user_rate = 1;
  Start({"a"}, 1);
  const std::string padding = "Padding: " + std::string(15'000, 'x') + "\r\n";
  for (const std::string& request : {Get("/health", padding), Call("eve", "add", "", padding)}) {
    cluster_->Run(absl::Seconds(3));
    std::list<PublicPeer> flood;
    while (flood.size() < 100) flood.push_back(Connect());
    const absl::Time began = cluster_->world().Now();
    for (PublicPeer& peer : flood) peer.Send(request + request + request + request);
    cluster_->Run(absl::Milliseconds(50));
    EXPECT_THAT(Connect("a", "monitor").Ask(Get("/health")), Is(200));
    EXPECT_THAT(Ask(Call("ann", "value")), Is(200));
    EXPECT_LT(cluster_->world().Now() - began, absl::Milliseconds(400));
    for (PublicPeer& peer : flood) {
      for (int i = 0; i < 4; ++i) EXPECT_THAT(peer.ReadAnswer(), StartsWith("HTTP"));
    }
    EXPECT_GT(cluster_->world().Now() - began, absl::Seconds(1));
  }
  EXPECT_THAT(Ask(Get("/health", "Transfer-Encoding: chunked\r\n")), Is(200, "Connection: close"));
}

TEST_P(PublicPortTest, WhatIsNotPublicLooksLikeWhatDoesNotExist) {
  Start();
  const std::string ann = As(Token("ann")), nothing = Ask(Get("/nothing"));
  EXPECT_THAT(nothing, Is(404, "there is no such public path, method or topic"));
  for (const char* path :
       {"/", "/metrics", "/cluster", "/actors", "/actors/Stall", "/actors/Stall/ann",
        "/schemas/Stall", "/actors/Stall/ann/secret", "/actors/Stall/ann/none",
        "/actors/Topic/ann/read", "/actors/None/ann/add", "/actors/Crier/ann/said",
        "/webhooks/Stall/ann/add", "/topics/Stall/ann", "/topics/None/ann"}) {
    EXPECT_EQ(Ask(Get(path, ann)), nothing) << path;
    EXPECT_EQ(Ask(Get(path)), nothing) << path;
  }
  EXPECT_EQ(Ask(Post("/topics/Stall/ann/add", "{", ann)), nothing);
  EXPECT_EQ(Ask("DELETE /actors/Stall/ann HTTP/1.1\r\nHost: game.example\r\n" + ann + "\r\n"),
            nothing);
  EXPECT_THAT(Ask(Get("/actors/Stall/bob/value", ann)), Is(403));
  EXPECT_THAT(Ask(Get("/topics/Crier/bob", ann)), Is(403));
  EXPECT_THAT(Ask(Post("/topics/Crier/bob/said", "", ann)), Is(403));
  EXPECT_THAT(Ask(Get("/actors/Stall/ann/value?access_token=" + Token("ann"))), Not(Is(200)));
  EXPECT_THAT(Ask(Get("/actors/Stall/ann/value")), Is(401));
  EXPECT_THAT(Ask(Get("/openapi.json")),
              AllOf(Is(200, "/actors/Stall/{key}/add"), HasSubstr("/topics/Crier/{name}/said"),
                    Not(HasSubstr("secret"))));
}

TEST_P(PublicPortTest, ErrorsTellOnlyWhatTheMethodDeclares) {
  Start();
  EXPECT_THAT(Ask(Call("ann", "refuse", R"({"text":"sold out"})")), Is(422, "sold out"));
  EXPECT_THAT(Ask(Call("ann", "refuse")), Is(422, "the call has failed inside the service"));
  EXPECT_THAT(Ask(Call("ann", "meet", R"({"other":"None/x"})")),
              AllOf(Is(400), Not(HasSubstr("Topic"))));
  EXPECT_THAT(Ask(Call("ann", "meet", R"({"other":"Topic/x"})")),
              Is(400, "a type that a node hosts"));
  EXPECT_THAT(Ask(Call("ann", "meet", R"({"other":"Stall/bob"})")), Is(403));
  EXPECT_THAT(Ask(Call("ann", "big", R"({"bytes":20000000})")),
              Is(422, "the call has failed inside the service"));
  EXPECT_THAT(Ask(Call("ann", "slow", R"({"ms":3000})", "Request-Timeout: 1\r\n")),
              Is(504, "\"the call got no answer in time, and may still run\""));
}

TEST_P(PublicPortTest, AnIdempotencyKeyBelongsToItsUserThroughAKillAndANewToken) {
  Start();
  const auto add = [&](const std::string& token) {
    return Post("/actors/Stall/all/add", R"({"by":1})", As(token) + "Idempotency-Key: k\r\n");
  };
  EXPECT_THAT(Connect("c").Ask(add(Token("ann"))), EndsWith(":1}"));
  cluster_->Kill("c");
  EXPECT_THAT(Ask(add(Token("bob"))), EndsWith(":2}"));
  EXPECT_THAT(Ask(add(Token("ann", 99))), EndsWith(":1}"));
}

TEST_P(PublicPortTest, EventsEndWithTheTokenAndGoOnWithANewOne) {
  Start();
  PublicPeer reader = Connect();
  ASSERT_THAT(reader.Ask(Events("ann", 10)), Is(200, "text/event-stream"));
  reader.ReadUntil("id: ");
  std::string place = reader.ReadUntil("\n");
  place.pop_back();
  EXPECT_THAT(Ask(Post("/topics/Crier/ann/said", R"({"text":"hi"})", As(Token("ann")))), Is(200));
  EXPECT_THAT(reader.ReadUntil("the end"),
              AllOf(HasSubstr("\"hi\""), HasSubstr("user: \"ann\""), HasSubstr("event: troupe-end"),
                    HasSubstr("expired"), EndsWith("\r\n0\r\n\r\n")));
  EXPECT_TRUE(reader.ended);
  PublicPeer again = Connect("b");
  again.Send(Get("/topics/Crier/ann?last_event_id=" + place, As(Token("ann"))));
  EXPECT_THAT(again.ReadUntil("\"hi\""), EndsWith("\"hi\""));
}

TEST_P(PublicPortTest, RatesHoldAcrossWorkersAndAGreedyUserSparesItsNeighbours) {
  options_.limits = {.user_rate = 1, .address_rate = 10};
  Start();
  for (int i = 0; i < 2; ++i) EXPECT_THAT(Ask(Call("ann", "add")), Is(200));
  for (int i = 0; i < 4; ++i) {
    EXPECT_THAT(Ask(Call("ann", "add")),
                AllOf(Is(429, "user is over its limit of 1 requests per second"),
                      HasSubstr("Retry-After: 1")));
  }
  PublicPeer stranger = Connect();
  for (int i = 0; i < 20; ++i)
    EXPECT_THAT(stranger.Ask(Get("/actors/Stall/bob/value", As("forged"))), Is(401));
  for (int i = 0; i < 5; ++i) stranger.Ask(Get("/"));
  EXPECT_THAT(stranger.Ask(Get("/", "X-Forwarded-For: 1.1.1.1\r\n")),
              Is(429, "public-address-rate"));
  EXPECT_THAT(Ask(Call("bob", "add")), Is(200));
  EXPECT_THAT(Ask(Get("/health")), Is(200));
  EXPECT_THAT(Connect("a", "other").Ask(Get("/")), Is(404));
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(Ask(Call("ann", "add")), Is(200));
  EXPECT_THAT(Connect("a", "other", "7100").Ask(Get("/metrics")),
              HasSubstr("troupe_public_refused_total{reason=\"user-rate\"} 4\n"));
}

TEST_P(PublicPortTest, BehindAProxyEachClientCountsForItself) {
  options_.limits = {.address_rate = 1, .address_connections = 1};
  options_.proxies = {"10.0.0.0/8"};
  Start();
  PublicPeer first = Connect(), second = Connect();
  const std::string one = Get("/", "X-Forwarded-For: 1.1.1.1\r\n");
  EXPECT_THAT(first.Ask(one), Is(404));
  EXPECT_THAT(second.Ask(one), Is(404));
  EXPECT_THAT(second.Ask(one), Is(429, "public-address-rate"));
  EXPECT_THAT(second.Ask(Get("/", "X-Forwarded-For: 2.2.2.2\r\n")), Is(404));
  first.ReadSome(absl::Seconds(1));
  EXPECT_TRUE(first.ended);
}

TEST_P(PublicPortTest, NoRequestGetsAnAnswerWhoseHeadIsTooLargeForAProxy) {
  Start({"a"});
  const std::string origin = "Origin: https://" + std::string(5000, 'a') + ".example\r\n";
  EXPECT_LT(Ask(Get("/identity", origin)).find("\r\n\r\n"), 2000u);
}

TEST_P(PublicPortTest, AProxyGetsAnAnswerToTheRequestOfAnEvictedConnection) {
  options_.limits = {.address_connections = 1};
  options_.proxies = {"10.0.0.0/8"};
  options_.users.anonymous = {"Stall.slow/*"};
  Start();
  const std::string client = "X-Forwarded-For: 1.1.1.1\r\n";
  PublicPeer first = Connect(), second = Connect();
  first.Send(Post("/actors/Stall/x/slow", R"({"ms":9000})", client));
  cluster_->Run(absl::Seconds(1));
  // Even a request that is never refused counts for its client, and not for the proxy.
  EXPECT_THAT(second.Ask(Get("/health", client)), Is(200));
  EXPECT_THAT(first.ReadAnswer(), Is(503, "no room for the request"));
  first.ReadSome(absl::Seconds(1));
  EXPECT_TRUE(first.ended);
}

TEST_P(PublicPortTest, ConnectionsAreLimitedAndCountNoMoreWhenClosed) {
  options_.limits = {.user_connections = 1, .connections = 3, .body_bytes = 9};
  Start();
  {
    PublicPeer reader = Connect();
    EXPECT_THAT(reader.Ask(Events("ann")), Is(200));
    PublicPeer second = Connect();
    EXPECT_THAT(second.Ask(Events("ann")), Is(429, "public-user-connections"));
    PublicPeer third = Connect();
    EXPECT_THAT(third.Ask(Events("bob")), Is(200));
    EXPECT_THAT(Ask(Get("/")), Is(503, "this server has no room for more connections"));
    for (const char* check : {"/health", "/ready"}) EXPECT_THAT(Ask(Get(check)), Is(200));
    EXPECT_THAT(second.Ask(Call("ann", "add", R"({"by":100})")), Is(413));
  }
  cluster_->Run(absl::Milliseconds(100));
  EXPECT_THAT(Ask(Events("ann")), Is(200));
}

TEST_P(PublicPortTest, StrangersBehindTheSameRouterCannotFillThePortOrPushUsersOut) {
  options_.limits.connections = 32;
  options_.users.anonymous = {"read Crier/all"};
  Start();
  PublicPeer user = Connect();
  EXPECT_THAT(user.Ask(Call("ann", "add")), Is(200));
  std::list<PublicPeer> peers;
  for (const std::string& request :
       {std::string(), std::string("GET /"), Get("/topics/Crier/all")}) {
    for (int i = 0; i < 40; ++i) peers.emplace_back(Connect()).Send(request);
    for (int i = 0; i < 8; ++i)
      EXPECT_THAT(peers.emplace_back(Connect()).Ask(Events("bob")), Is(200));
  }
  EXPECT_THAT(user.Ask(Call("ann", "add")), Is(200));
  EXPECT_THAT(Connect("a", "balancer").Ask(Get("/ready")), Is(200));
}

TEST_P(PublicPortTest, AUserWhoReadsNoAnswersLosesItsOwnConnections) {
  Start({"a"});
  cluster_->world().SetMemory("a", 64 << 20, [] { return 0; });  // The buffers get 20 MiB.
  cluster_->Run(absl::Seconds(2));
  const std::string body = R"({"text":")" + std::string(100'000, 'x') + R"(","topic":"t"})";
  const std::string request = Call("ann", "say", body);
  PublicPeer phone = Connect();
  phone.Send(request.substr(0, 90'000));  // The oldest transfer is an honest one.
  std::list<PublicPeer> eve;
  for (int i = 0; i < 6; ++i) {
    eve.emplace_back(Connect()).Send(Call("eve", "big", R"({"bytes":6000000})"));
    cluster_->Run(absl::Seconds(3));
  }
  EXPECT_THAT(phone.Ask(request.substr(90'000)), Is(200));
  EXPECT_THAT(Connect("a", "monitor", "7100").Ask(Get("/metrics")),
              HasSubstr("{reason=\"buffers-full\"} 3\n"));
}

TEST_P(PublicPortTest, LargeReadsFarBeyondTheRateAreRefusedInsteadOfWritten) {
  options_.limits.user_rate = 20;
  Start();
  Connect().Send(Call("eve", "slow", R"({"ms":2000})"));  // All reads are let in while it waits.
  std::list<PublicPeer> eve;
  for (int i = 0; i < 15; ++i)
    eve.emplace_back(Connect()).Send(Call("eve", "big", R"({"bytes":200000})"));
  int written = 0;
  for (PublicPeer& peer : eve) {
    const std::string head = peer.ReadUntil("\r\n\r\n");
    EXPECT_THAT(head, ::testing::AnyOf(Is(200), Is(429, "Retry-After: ")));
    written += head.starts_with("HTTP/1.1 200");
  }
  EXPECT_GE(written, 1);
  EXPECT_LE(written, 5);
  EXPECT_THAT(Ask(Call("ann", "big", R"({"bytes":200000})")).substr(0, 20), Is(200));
}

TEST_P(PublicPortTest, ARuleLimitsItsRequestsByUserOrByAddress) {
  options_.users.allow.push_back("Stall.add/all limit 2/minute");
  options_.users.anonymous = {"Stall.value/all limit 2/minute per address"};
  Start();
  const auto add = [this](const char* user) {
    return Ask(Post("/actors/Stall/all/add", "", As(Token(user))));
  };
  for (const char* user : {"ann", "ann", "bob"}) EXPECT_THAT(add(user), Is(200));
  EXPECT_THAT(add("ann"), AllOf(Is(429, "try again in 30 s"), HasSubstr("Retry-After: 30")));
  EXPECT_THAT(Ask(Call("ann", "add")), Is(200));
  cluster_->Run(absl::Seconds(30));
  EXPECT_THAT(add("ann"), Is(200));
  EXPECT_THAT(add("ann"), Is(429));

  const std::string value = "/actors/Stall/all/value";
  EXPECT_THAT(Ask(Get(value)), Is(200));
  EXPECT_THAT(Ask(Get(value, As(Token("ann")))), Is(200));
  EXPECT_THAT(Ask(Get(value, As(Token("bob")))), Is(429));
  EXPECT_THAT(Connect("a", "other").Ask(Get(value)), Is(200));
}

TEST_P(PublicPortTest, AFloodedActorServesItsUsersInTurnAndKeepsRoomForThem) {
  options_.users.allow.push_back("Stall.slow/all");
  Start({"a", "b", "c"}, 1);
  const auto slow = [this](const char* user) {
    return Post("/actors/Stall/all/slow", R"({"ms":500})", As(Token(user)));
  };
  std::list<PublicPeer> eve;
  for (int i = 0; i < 300; ++i) eve.emplace_back(Connect(i % 2 ? "a" : "b")).Send(slow("eve"));
  EXPECT_THAT(eve.back().ReadAnswer(), Is(503));
  const absl::Time began = cluster_->world().Now();
  EXPECT_THAT(Ask(slow("ann")), Is(200));
  EXPECT_LT(cluster_->world().Now() - began, absl::Seconds(2));
}

TEST_P(PublicPortTest, AnAnonymousUserNeedsAnIdempotencyKeyThatOthersCannotGuess) {
  options_.users.anonymous = {"Stall.add/all"};
  Start();
  const auto add = [](const std::string& key) {
    return Post("/actors/Stall/all/add", R"({"by":1})", "Idempotency-Key: " + key + "\r\n");
  };
  EXPECT_THAT(Ask(add("order 17")), Is(400, "an idempotency key without a token must be secret"));
  for (const char* from : {"phone", "other"})
    EXPECT_THAT(Connect("a", from).Ask(add("6f1c0a9be2d47358c1a0")), EndsWith(":1}"));
}

TEST_P(PublicPortTest, ManySocketsAreNoShortageOfFiles) {
  Start();
  PublicPeer peer = Connect();
  peer.Ask(Get("/health"));
  Host& host = cluster_->world().machine("a").control();
  PublicFiles files = host.services().Get<PublicFiles>(host);
  EXPECT_EQ(files.open, 1u);
  const FileBudget budget(20'000, 2);
  EXPECT_NE(files.WhyShort(budget, 15'500), "");
  files.open = 15'000;
  EXPECT_EQ(files.WhyShort(budget, 15'500), "");
  EXPECT_NE(files.WhyShort(budget, 17'000), "");
}

TEST_P(PublicPortTest, OneUserCannotFillThePortWithIdleConnections) {
  options_.limits = {.user_connections = 2, .connections = 64};
  Start();
  std::list<PublicPeer> peers;
  for (int i = 0; i < 70; ++i) peers.emplace_back(Connect()).Ask(Call("eve", "add"));
  EXPECT_THAT(Ask(Call("ann", "add")), Is(200));
}

TEST_P(PublicPortTest, LargeEventsSlowTheirReaderDownButNotItsCalls) {
  options_.limits.user_rate = 2;  // A reader gets 80 KiB a second.
  Start();
  PublicPeer reader = Connect();
  ASSERT_THAT(reader.Ask(Events("ann")), Is(200));
  const absl::Time began = cluster_->world().Now();
  const std::string body = R"({"topic":"ann","text":")" + std::string(240'000, 'x') + "!\"}";
  for (const char* user : {"bob", "cid", "dan"}) ASSERT_THAT(Ask(Call(user, "say", body)), Is(200));
  ASSERT_THAT(reader.ReadUntil("x!"), EndsWith("x!"));
  EXPECT_THAT(Ask(Call("ann", "add")), Is(200));
  for (int i = 0; i < 2; ++i) ASSERT_THAT(reader.ReadUntil("x!"), EndsWith("x!"));
  EXPECT_GT(cluster_->world().Now() - began, absl::Seconds(3));
}

TEST_P(PublicPortTest, WhoeverCausesAMessagePaysForEachOwnerThatReadsIt) {
  options_.limits.fan_out_rate = 2;
  options_.users.allow.push_back("read Crier/all");
  options_.users.anonymous = {"Stall.say/all"};
  Start({"a", "b", "c"}, 1);
  std::list<PublicPeer> readers;
  const auto read = [&](const std::string& user) {
    return readers.emplace_back(Connect()).Ask(Get("/topics/Crier/all", As(Token(user))));
  };
  const auto say = [this](const std::string& headers) {
    const std::string answer = Ask(Post("/actors/Stall/all/say", R"({"topic":"all"})", headers));
    cluster_->Run(absl::Milliseconds(100));
    return answer;
  };
  for (int i = 0; i < 9; ++i) ASSERT_THAT(read("eve"), Is(200));
  for (int i = 0; i < 3; ++i) EXPECT_THAT(say(As(Token("ann"))), Is(200));
  for (int i = 0; i < 9; ++i) ASSERT_THAT(read(std::to_string(i)), Is(200));
  for (const std::string& headers : {As(Token("bob")), std::string()}) {
    EXPECT_THAT(say(headers), Is(200));
    EXPECT_THAT(say(headers), Is(429, "public-fan-out-rate"));
  }
}

TEST_P(PublicPortTest, ATopicThatIsFloodedThroughAnotherNodeIsSlowedDown) {
  options_.limits.fan_out_rate = 1;
  Start();
  PublicPeer reader = Connect("b");
  ASSERT_THAT(reader.Ask(Events("ann")), Is(200));
  const absl::Time began = cluster_->world().Now();
  for (int i = 0; i < 18; ++i) {
    ASSERT_THAT(Ask(Call("eve", "say", R"({"topic":"ann","text":"x!"})")), Is(200));
    ASSERT_THAT(reader.ReadUntil("x!"), EndsWith("x!"));
  }
  EXPECT_GT(cluster_->world().Now() - began, absl::Seconds(2));
}

TEST_P(PublicPortTest, OnlyItsOwnPagesAndNamedSitesMayCall) {
  options_.origins = {"https://friend.example"};
  options_.pages = {{"index.html", "hello"}, {"js/app.js", "go()"}};
  Start();
  EXPECT_THAT(Ask(Call("ann", "add", "", "Origin: https://game.example\r\n")), Is(200));
  EXPECT_THAT(Ask(Call("ann", "add", "", "Origin: null\r\n")), Is(403, "public-origins"));
  EXPECT_THAT(Ask(Get("/socket", "Origin: https://game.example.evil\r\n")), Is(403));
  EXPECT_THAT(Ask("OPTIONS /actors/A/b/c HTTP/1.1\r\nHost: game.example\r\nOrigin: "
                  "https://friend.example\r\n\r\n"),
              Is(204, "Allow-Origin: https://friend.example"));
  EXPECT_THAT(Ask(Get("/js/app.js?v=1")), Is(200, "text/javascript"));
  const std::string page = Ask(Get("/"));
  ASSERT_THAT(page, AllOf(Is(200, "text/html"), EndsWith("hello")));
  const size_t tag = page.find("ETag") + 4;
  EXPECT_THAT(Ask(Get("/", "If-None-Match" + page.substr(tag, page.find('\n', tag) + 1 - tag))),
              Is(304));
}

TEST_P(PublicPortTest, ALeavingNodeAnswersOpenCallsAndEndsItsStreams) {
  Start();
  std::string user = "u";
  while (cluster_->PrimaryOf({capnp::typeId<Stall>(), user}) == "c") user += "u";
  PublicPeer reader = Connect("c"), caller = Connect("c");
  EXPECT_THAT(caller.Ask(Get("/ready")), Is(200));
  EXPECT_THAT(reader.Ask(Events(user)), Is(200));
  caller.Send(Call(user, "slow", R"({"ms":4000})"));
  cluster_->Run(absl::Milliseconds(100));
  cluster_->Leave("c");
  EXPECT_THAT(reader.ReadUntil("the end"), EndsWith("\r\n0\r\n\r\n"));
  EXPECT_THAT(Connect("c").Ask(Get("/ready")),
              Is(503, "this server is not ready: try another one"));
  EXPECT_THAT(caller.ReadAnswer(), Is(200, "Connection: close"));
}

TEST_P(PublicPortTest, BothPortsAreHealthyForAnyMonitorEvenBeforeTheNodeHasJoined) {
  Start();
  cluster_->Kill("c");
  cluster_->Partition({{"a", "b"}, {"c"}});
  cluster_->Restart("c");
  for (const char* port : {"8080", "7100"}) {
    for (const std::string head :
         {"HEAD /health HTTP/1.0", "OPTIONS /health HTTP/1.0",
          "GET http://n.example/health?a=% HTTP/1.1\r\nHost: n.example",
          "GET /health HTTP/1.1\r\nHost: n.example\r\nUser-Agent: Mozilla/5.0",
          "GET /health HTTP/1.1\r\nHost: n.example\r\nOrigin: null\r\nAuthorization: Basic eA=="}) {
      for (const char* node : {"a", "c"})
        EXPECT_THAT(Connect(node, "monitor", port).Ask(head + "\r\n\r\n"), Is(200)) << head;
    }
    EXPECT_THAT(Connect("c", "monitor", port).Ask(Get("/ready")), Is(503));
  }
  cluster_->Heal();
  ASSERT_TRUE(cluster_->AwaitStable());
  EXPECT_THAT(Connect("c").Ask(Call("ann", "add")), Is(200));
}

}  // namespace
}  // namespace troupe
