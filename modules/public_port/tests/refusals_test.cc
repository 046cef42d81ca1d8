// The public port says why it refuses, and which pages, hosts and proxies both ports serve.
#include <algorithm>

#include "sockets/socket_fixture.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class RefusalsTest : public SocketFixture {
 protected:
  std::string LastLogLine() { return cluster_->world().log().lines().back(); }
  std::string Metrics() { return Connect("a", "monitor", "7100").Ask(For("a", "/metrics")); }
  static std::string For(const std::string& host, const std::string& path,
                         const std::string& more = "") {
    return absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: ", host, "\r\n", more, "\r\n");
  }
  int Status(const std::string& request, const char* port = "8080") {
    return std::stoi(Connect("a", "phone", port).Ask(request).substr(9, 3));
  }
};
INSTANTIATE_TEST_SUITE_P(Seeds, RefusalsTest, ::testing::ValuesIn(SeedsOr(1, 1)));

TEST_P(RefusalsTest, TheLogTellsAForgottenRuleFromAMisspeltMethodOrType) {
  Start({"a"});
  SocketPeer socket = Login("ann");
  for (const auto& [path, line] : std::vector<std::pair<std::string, std::string>>{
           {"/actors/Stall/ann/secret",
            "reason=no-rule why=there is no rule such as 'Stall.secret"},
           {"/actors/Stall/ann/ad", "reason=unknown-method why=the type Stall has no method ad"},
           {"/actors/Stal/ann/add", "reason=unknown-type"},
           {"/actors/Topic/ann/read", "reason=no-rule why=no rule names the type Topic"},
           {"/actors/Stall/bob/add", "reason=forbidden"}}) {
    cluster_->Run(absl::Seconds(10));  // The log has room again.
    Ask(Post(path, "", As(Token("ann"))));
    EXPECT_THAT(LastLogLine(), AllOf(HasSubstr(line), HasSubstr("user=ann")));
    Ask(Get("/other"));
    socket.Ask("{'type':'ping'}");
    socket.Ask("{'type':'call','id':1,'path':'", path, "'}");
    EXPECT_THAT(LastLogLine(), AllOf(HasSubstr(line), HasSubstr("user=ann")));
  }
  EXPECT_THAT(Metrics(),
              AllOf(HasSubstr("refused_total{reason=\"no-rule\"} 4\n"),
                    HasSubstr("troupe_public_sockets 1\n"), HasSubstr("troupe_public_users 1\n")));
}

TEST_P(RefusalsTest, AFloodIsCountedButNeitherFillsTheLogNorHidesOtherReasons) {
  Start({"a"});
  PublicPeer peer = Connect();
  for (int i = 0; i < 50; ++i) {
    EXPECT_THAT(peer.Ask(Get("/topics/Crier/hall?access_token=hush")),
                HasSubstr(R"("reason":"bad-token"})"));
  }
  EXPECT_THAT(peer.Ask(Get("/topics/Crier/hall", As(Token("ann", "hall", -absl::Hours(1))))),
              HasSubstr(R"("reason":"expired-token"})"));
  EXPECT_THAT(peer.Ask(Post("/actors/Stall/ann/add", R"({"by":"hush"})", As(Token("ann")))),
              HasSubstr("400"));
  EXPECT_THAT(peer.Ask("hush hush\r\n\r\n"), HasSubstr("400"));
  const auto lines = [this](const char* text) {
    return std::ranges::count_if(cluster_->world().log().lines(), [text](const std::string& line) {
      return line.find(text) != line.npos;
    });
  };
  EXPECT_EQ(lines("reason=bad-token"), 3);
  EXPECT_EQ(lines("reason=malformed"), 2);
  EXPECT_EQ(lines("hush"), 0);
  EXPECT_THAT(Metrics(), HasSubstr("refused_total{reason=\"bad-token\"} 50\n"));
}

TEST_P(RefusalsTest, APageOfAnotherSiteCanReadWhyItIsRefusedAndNothingElse) {
  options_.users.anonymous.push_back("Stall.add/*");
  options_.pages = {{"index.html", "hello"}};
  Start({"a"});
  const std::string origin = "Origin: http://localhost:5173\r\n";
  const auto readable = HasSubstr("Access-Control-Allow-Origin: http://localhost:5173\r\n");
  EXPECT_THAT(Ask("OPTIONS /actors/Stall/x/add HTTP/1.1\r\nHost: a\r\n" + origin + "\r\n"),
              AllOf(StartsWith("HTTP/1.1 204"), readable));
  EXPECT_THAT(Ask(Post("/actors/Stall/x/add", R"({"by":1})", origin)),
              AllOf(StartsWith("HTTP/1.1 403"), readable, HasSubstr("public-origins")));
  EXPECT_THAT(Ask(Get("/", origin)), Not(readable));

  SocketPeer socket{Connect()};
  EXPECT_THAT(socket.tcp.Ask(Get("/socket", absl::StrCat(kUpgrade, kKey, origin)) +
                             ClientFrame(0x81, R"({"type":"hello"})")),
              StartsWith("HTTP/1.1 101"));
  EXPECT_THAT(socket.Hear(), AllOf(StartsWith("{'type':'error'"), HasSubstr("'reason':'origin'")));
  EXPECT_EQ(socket.Hear(), "close 1008 Forbidden");
  EXPECT_THAT(LastLogLine(), HasSubstr("pages of http://localhost:5173 may not call game.example"));
  EXPECT_THAT(Ask(Post("/actors/Stall/x/add", R"({"by":1})")), EndsWith(":1}"));
}

TEST_P(RefusalsTest, NeitherPortServesANameThatAStrangerCouldPointAtIt) {
  options_.pages = {{"index.html", "hello"}};
  Start({"a"});
  for (const char* port : {"7100", "8080"}) {
    for (const char* path : {"/", "/actors/Stall/ann/value", "/topics/Crier/hall", "/openapi.json",
                             "/metrics", "/identity", "/actors", "/schemas/Stall", "/socket"})
      EXPECT_EQ(Status(For("evil.example:7100", path, "Troupe-Cluster: x\r\n"), port), 403) << path;
    for (const char* host : {"127.0.0.1.evil.example", "localhost.evil.example", "evil.example.",
                             "evilgame.example", "1.2.3.4.x", "svc.internal.example"})
      EXPECT_EQ(Status(For(host, "/openapi.json"), port), 403) << host;
    for (const char* host :
         {"10.0.0.1:80", "[::ffff:1.2.3.4]:1", "[::1]", "localhost", "n1:7100", "app.localhost",
          "Shop.Default.Svc.Cluster.Local.", "shop.default.svc"})
      EXPECT_EQ(Status(For(host, "/openapi.json"), port), 200) << host;
    for (const char* path : {"/health", "/ready"})
      EXPECT_EQ(Status(For("balancer.example", path), port), 200) << path;
  }
  EXPECT_EQ(Status(For("GAME.example:8080", "/")), 200);
  EXPECT_EQ(Status(For("game.example", "/", "X-Forwarded-Host: evil.example\r\n")), 200);
  EXPECT_EQ(Status(For("game.example", "/openapi.json", "Origin: http://game.example:81\r\n")),
            403);
}

TEST_P(RefusalsTest, AProxyMayPassTheHostOnInEachUsualWay) {
  options_.proxies = {"10.0.0.0/8"};
  options_.hosts = {"*.example"};
  Start({"a"});
  const auto status = [this](const char* origin, const char* host, const std::string& more = "") {
    return Status(For(host, "/openapi.json", absl::StrCat("Origin: ", origin, "\r\n", more)));
  };
  EXPECT_EQ(status("https://game.example:8443", "game.example"), 200);
  EXPECT_EQ(status("http://game.example", "game.example:80"), 200);
  EXPECT_EQ(status("https://game.example", "game.example:80"), 200);
  EXPECT_EQ(status("https://game.example", "nodes", "X-Forwarded-Host: game.example, b\r\n"), 200);
  EXPECT_EQ(status("https://game.example:81", "game.example:8443"), 403);
  EXPECT_EQ(status("https://evil.example", "game.example"), 403);
  EXPECT_EQ(status("null", "game.example"), 403);
  EXPECT_EQ(status("https://evil.test", "evil.test"), 403);
  EXPECT_EQ(status("https://evil.test", "nodes", "X-Forwarded-Host: evil.test\r\n"), 403);
}

TEST_P(RefusalsTest, PagesSuitASinglePageApp) {
  options_.pages = {{"index.html", "app"},
                    {"help/index.html", "help"},
                    {"assets/a1.js", "go()"},
                    {"assets/a1.js.gz", "packed"}};
  options_.fallback = "index.html";
  options_.immutable = {"assets/"};
  Start({"a"});
  EXPECT_THAT(Ask(Get("/rooms/7", "Accept: text/html,*/*\r\n")),
              AllOf(EndsWith("app"), HasSubstr("no-cache")));
  EXPECT_EQ(Status(Get("/assets/old.js", "Accept: */*\r\n")), 404);
  EXPECT_THAT(Ask(Get("/help?q=1")), HasSubstr("Location: ./help/?q=1\r\n"));
  EXPECT_THAT(Ask(Get("/assets/a1.js")),
              AllOf(EndsWith("go()"), HasSubstr("immutable"), Not(HasSubstr("no-cache"))));
  EXPECT_THAT(
      Ask(Get("/assets/a1.js", "Accept-Encoding: gzip, br\r\n")),
      AllOf(EndsWith("packed"), HasSubstr("Content-Encoding: gzip"), HasSubstr("javascript")));
}

}  // namespace
}  // namespace troupe
