// Tests the HTTP interface of real nodes, with requests as text on plain sockets.
#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "cluster_processes.h"
#include "node_ending.h"
#include "node_output.h"
#include "troupe/runtime/log.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr char kHttpToken[] = "0123456789abcdef-reader";

// A TCP connection with a read timeout of ten seconds.
class Socket {
 public:
  explicit Socket(const std::string& address) : fd_(::socket(AF_INET, SOCK_STREAM, 0)) {
    const size_t colon = address.rfind(':');
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_port = htons(static_cast<uint16_t>(std::stoi(address.substr(colon + 1))));
    inet_pton(AF_INET, address.substr(0, colon).c_str(), &to.sin_addr);
    const timeval limit{.tv_sec = 10, .tv_usec = 0};
    ::setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    connected_ = ::connect(fd_, reinterpret_cast<sockaddr*>(&to), sizeof to) == 0;
  }
  ~Socket() { ::close(fd_); }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  void Send(const std::string& text) const {
    if (connected_) {
      EXPECT_EQ(::send(fd_, text.data(), text.size(), MSG_NOSIGNAL), text.size());
    }
  }
  // Reads until `text` has come, and returns everything that was read. Returns earlier if the
  // connection ends.
  std::string ReadUntil(const std::string& text) {
    char bytes[4096];
    while (!absl::StrContains(seen_, text)) {
      const ssize_t n = ::recv(fd_, bytes, sizeof bytes, 0);
      ended_ = n == 0;
      if (n <= 0) break;
      seen_.append(bytes, static_cast<size_t>(n));
    }
    return seen_;
  }
  bool ended() const { return ended_; }  // True if the last read found the end of the connection.
  // Reads one whole answer.
  std::string ReadAnswer() {
    const std::string head = ReadUntil("\r\n\r\n");
    const size_t length = head.find("Content-Length: ");
    if (length == head.npos) return head;
    const size_t size = std::stoul(head.substr(length + 16)) + head.find("\r\n\r\n") + 4;
    char bytes[4096];
    while (seen_.size() < size) {
      const ssize_t n = ::recv(fd_, bytes, sizeof bytes, 0);
      if (n <= 0) break;
      seen_.append(bytes, static_cast<size_t>(n));
    }
    const std::string answer = seen_.substr(0, size);
    seen_.erase(0, size);
    return answer;
  }

 private:
  const int fd_;
  bool connected_ = false;
  bool ended_ = false;
  std::string seen_;
};

std::string Post(const std::string& path, const std::string& body, const std::string& more = "") {
  return absl::StrCat("POST ", path, " HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n",
                      "Content-Length: ", body.size(), "\r\n", more, "\r\n", body);
}
std::string Get(const std::string& path, const std::string& more = "") {
  return absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: x\r\n", more, "\r\n");
}

class HttpTest : public ::testing::Test {
 protected:
  HttpTest() {
    SetStandardErrorLogLevel(LogLevel::kError);
    char directory[] = "/tmp/troupe-http-test-XXXXXX";
    directory_ = mkdtemp(directory);
  }
  ~HttpTest() noexcept override {
    nodes_ = nullptr;
    std::filesystem::remove_all(directory_);
  }
  void Start(const std::string& binary, int nodes, std::vector<std::string> arguments = {}) {
    nodes_ = std::make_unique<ClusterProcesses>(
        ClusterPlan{.binary = binary,
                    .directory = directory_,
                    .places = ClusterProcesses::OnLoopback(nodes),
                    .arguments = std::move(arguments)});
    nodes_->StartAll();
    for (int i = 0; i < nodes; ++i) {
      const absl::Time deadline = absl::Now() + kLimit;
      while (absl::Now() < deadline && !StartsWith200(Ask(i, Get("/actors")))) {
        absl::SleepFor(absl::Milliseconds(20));
      }
    }
  }
  static bool StartsWith200(const std::string& answer) {
    return answer.starts_with("HTTP/1.1 200") && answer.find("[]") == answer.npos;
  }
  std::string Ask(size_t node, const std::string& request) {
    Socket socket(nodes_->nodes()[node].address);
    socket.Send(request);
    return socket.ReadAnswer();
  }

  std::string directory_;
  std::unique_ptr<ClusterProcesses> nodes_;
};

TEST_F(HttpTest, ACallThatIsRetriedAfterAKillTakesEffectOnce) {
  Start(TROUPE_HELLO, 3);
  const auto greet = [](const std::string& key) {
    return Post("/actors/Greeter/world/greet", R"({"name":"ann"})",
                absl::StrCat("Idempotency-Key: ", key, "\r\n"));
  };
  for (int i = 0; i < 3; ++i) {
    EXPECT_THAT(Ask(i, greet(absl::StrCat("first", i))),
                HasSubstr(absl::StrCat("\"times\":", i + 1)));
  }
  // Kills the node before it can answer, and then sends the same call to the other nodes.
  const std::string call = greet("again");
  {
    Socket socket(nodes_->nodes()[0].address);
    socket.Send(call);
    nodes_->Kill(0, SIGKILL);
  }
  EXPECT_THAT(Ask(1, call), HasSubstr("\"times\":4"));
  EXPECT_THAT(Ask(2, call), HasSubstr("\"times\":4")) << "the second answer must be the same";
  EXPECT_THAT(Ask(2, greet("next")), HasSubstr("\"times\":5"));
  EXPECT_THAT(Ask(1, Post("/actors/Greeter/world/greet", R"({"name":"bob"})",
                          "Idempotency-Key: again\r\n")),
              StartsWith("HTTP/1.1 422"));
}

TEST_F(HttpTest, AnErrorNamesTheInputAndWhatWouldBeRight) {
  Start(TROUPE_BANK, 1);
  const auto deposit = [this](const std::string& body) {
    return Ask(0, Post("/actors/Account/ann/deposit", body));
  };
  EXPECT_THAT(deposit(R"({"amount":5})"), HasSubstr(R"({"balance":5})"));
  EXPECT_THAT(deposit(R"({"amount":"9007199254740993"})"),
              HasSubstr(R"({"balance":"9007199254740998"})"));
  const struct {
    std::string body, status, text;
  } kWrong[] = {
      {R"({"amount":-1})", "400", "field amount: expected a whole number from 0 to 1844674407"},
      {R"({"amount":1.5})", "400", "field amount: expected a whole number"},
      {R"({"amount":1e300})", "400", "field amount: expected a whole number"},
      {R"({"amount":18446744073709551616})", "400", "field amount: expected a whole number"},
      {R"({"amount":[1]})", "400", "got a list"},
      {R"({"amout":1})", "400", "field amout: there is no such field; expected amount"},
      {R"({"amount":1,"amount":2})", "400", "field amount: expected each field only once"},
      {"[1]", "400", "expected an object, got a list"},
      {R"({"amount":)", "400", "this is not valid JSON"},
      {std::string(100000, '['), "400", "this is not valid JSON"},
  };
  for (const auto& [body, status, text] : kWrong) {
    EXPECT_THAT(deposit(body), AllOf(StartsWith("HTTP/1.1 " + status), HasSubstr(text)))
        << body.substr(0, 60);
  }
  EXPECT_THAT(Ask(0, Post("/actors/Account/ann/transfer", R"({"to":"Account/bob","amount":3})")),
              HasSubstr("balance"));
  EXPECT_THAT(Ask(0, Post("/actors/Account/ann/transfer", R"({"to":"bob","amount":3})")),
              HasSubstr("field to: expected an actor as TYPE/KEY"));
  EXPECT_THAT(Ask(0, Post("/actors/Account/cid/transfer", R"({"to":"Account/bob","amount":3})")),
              AllOf(StartsWith("HTTP/1.1 422"), HasSubstr("\"kind\":\"failed\"")));

  // The request does not say who gets the money. The transfer must fail, so that no money is lost.
  EXPECT_THAT(Ask(0, Post("/actors/Account/ann/transfer", R"({"amount":1})")),
              AllOf(StartsWith("HTTP/1.1 422"), HasSubstr("empty ref")));
  const struct {
    std::string request, status, text;
  } kRequests[] = {
      {Post("/actors/Account/ann/deposit?amount=1", ""), "400", "cannot have amount"},
      {Get("/actors/Account/" + std::string(1025, 'x') + "/balance"), "400", "at most 1024"},
      {Get("/actors/Account/ann/balance"), "200", R"({"balance":")"},
      {Get("/actors/Account/a%2Fb%00/balance"), "200", R"({"balance":0})"},
      {Get("/actors/Account/ann/deposit?amount=1"), "405", "Allow: POST"},
      {Get("/actors/Accoun/ann/balance"), "404", "hosted are: Account"},
      {Get("/actors/Account/ann/balanc"), "404", "expected one of balance, deposit, transfer"},
      {Get("/actors/Account/a%zz/balance"), "400", "invalid escape"},
      {Get("/nowhere"), "404", "expected /actors/TYPE/KEY/METHOD"},
      {Get("/actors", "Idempotency-Key:\r\n"), "400", "Idempotency-Key: expected random"},
      {Get("/actors", "Request-Timeout: x\r\n"), "400", "Request-Timeout: expected a number"},
      {Get("/actors", "Origin: https://evil.example\r\n"), "403", "setting http-origins"},
      {Get("/actors", "Authorization: Basic eA==\r\n"), "400", "expected Bearer and a token"},
      {"POST /actors/Account/ann/deposit HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}", "415",
       "Content-Type: expected application/json"},
      {"POST /actors/Account/ann/deposit HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: gzip\r\n\r\n",
       "400", "Connection: close"},
      {"POST /actors/Account/ann/deposit HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999\r\n\r\n",
       "413", "at most 8388608 are allowed"},
      {"BREW / HTTP/1.1\r\nHost: x\r\n\r\n", "501", "problem+json"},
  };
  for (const auto& [request, status, text] : kRequests) {
    EXPECT_THAT(Ask(0, request), AllOf(StartsWith("HTTP/1.1 " + status), HasSubstr(text)))
        << request.substr(0, 60);
  }
  EXPECT_THAT(Ask(0, Get("/health")), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Ask(0, Get("/ready")), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Ask(0, Get("/metrics")),
              AllOf(HasSubstr(R"({type="Account",method="transfer",kind="declared"} 1)"),
                    HasSubstr(R"({type="Account",method="transfer",kind="failed"} 1)"),
                    HasSubstr("troupe_cluster_nodes{state=\"up\"} 1\n")));
  Socket last(nodes_->nodes()[0].address);
  last.Send(Get("/actors", "Connection: close\r\n"));
  EXPECT_THAT(last.ReadUntil("the end of the connection"), HasSubstr("Account"));
  EXPECT_TRUE(last.ended()) << "the node must close the connection";
  // Sends two requests at once on one connection.
  Socket socket(nodes_->nodes()[0].address);
  socket.Send(Get("/actors") + Get("/schemas/account"));
  EXPECT_THAT(socket.ReadAnswer(), HasSubstr(R"({"types":["Account"]})"));
  EXPECT_THAT(socket.ReadAnswer(), HasSubstr("interface Account @0x"));
  EXPECT_THAT(EndNodes(*nodes_), ::testing::IsEmpty());
}

TEST_F(HttpTest, PermissionsJudgeTheTokenInTheHeader) {
  const auto permissions = directory_ + "/permissions.toml";
  std::ofstream(permissions) << "[[principal]]\nname = 'reader'\ntoken = '" << kHttpToken
                             << "'\nallow = ['Account.balance']\n";
  Start(TROUPE_BANK, 1, {"--permissions", permissions});
  const auto token = absl::StrCat("Authorization: Bearer ", kHttpToken, "\r\n");
  const auto read = [&](const std::string& more) {
    return Ask(0, Get("/actors/Account/ann/balance", more));
  };
  EXPECT_THAT(read(""), AllOf(StartsWith("HTTP/1.1 401"), HasSubstr("WWW-Authenticate: Bearer")));
  EXPECT_THAT(read("Authorization: Bearer somebody-else-0123\r\n"), StartsWith("HTTP/1.1 403"));
  EXPECT_THAT(read(token), HasSubstr("balance"));
  EXPECT_THAT(Ask(0, Post("/actors/Account/ann/deposit", "{}", token)), StartsWith("HTTP/1.1 403"));
  // Sends a token, an idempotency key and a trace in one request.
  const auto all =
      absl::StrCat(token, "Idempotency-Key: ", std::string(200, 'k'), "\r\n",
                   "traceparent: 00-0123456789abcdef0123456789abcdef-0123456789abcdef-01", "\r\n");
  EXPECT_THAT(Ask(0, Post("/actors/Account/ann/balance", "{}", all)), HasSubstr("balance"));
}

TEST_F(HttpTest, AReaderOfATopicGoesOnAtAnotherNode) {
  Start(TROUPE_CHAT_NODE, 3, {"--http-origins", "https://chat.example"});
  auto reader = std::make_unique<Socket>(nodes_->nodes()[0].address);
  reader->Send(Get("/topics/Guest/lobby", "Origin: https://chat.example\r\n"));
  EXPECT_THAT(reader->ReadUntil("id: "),
              AllOf(HasSubstr("text/event-stream"),
                    HasSubstr("Access-Control-Allow-Origin: https://chat.example")));
  const auto say = [this](size_t node, int number) {
    return Ask(node, Post("/topics/Guest/lobby/said",
                          absl::StrCat(R"({"who":"ann","text":")", number, R"("})")));
  };
  EXPECT_THAT(say(1, 1), HasSubstr(R"({"number":1})"));
  EXPECT_THAT(say(2, 2), HasSubstr(R"({"number":2})"));
  const std::string seen = reader->ReadUntil(R"("text":"2")");
  EXPECT_THAT(seen, HasSubstr("event: said\ndata: {\"who\":\"ann\",\"text\":\"1\"}"));
  const size_t id = seen.rfind("id: ", seen.find("event: said")) + 4;
  const std::string first = seen.substr(id, seen.find('\n', id) - id);
  nodes_->Kill(0, SIGKILL);
  EXPECT_THAT(say(1, 3), HasSubstr(R"({"number":3})"));
  reader = std::make_unique<Socket>(nodes_->nodes()[1].address);
  reader->Send(Get("/topics/Guest/lobby", absl::StrCat("Last-Event-ID: ", first, "\r\n")));
  const std::string rest = reader->ReadUntil(R"("text":"3")");
  EXPECT_THAT(rest, AllOf(HasSubstr(R"("text":"2")"), ::testing::Not(HasSubstr(R"("text":"1")"))));
  EXPECT_THAT(Ask(1, Get("/topics/Nobody/lobby")), StartsWith("HTTP/1.1 404"));
  EXPECT_THAT(Ask(1, Get("/topics/Guest/lobby", "Last-Event-ID: 9\r\n")),
              StartsWith("HTTP/1.1 400"));
  EXPECT_THAT(Ask(1, Post("/topics/Guest/lobby/said", "{")), StartsWith("HTTP/1.1 400"));
  // A topic must refuse messages that would call internal methods of troupe on its subscribers. It
  // must also refuse another topic as a subscriber.
  EXPECT_THAT(
      Ask(1, Post("/actors/Topic/a/publish", R"({"messages":[{"interface":0,"method":1}]})")),
      AllOf(StartsWith("HTTP/1.1 422"), HasSubstr("not for messages")));
  EXPECT_THAT(Ask(1, Post("/actors/Topic/a/subscribe", R"({"subscriber":"Topic/a","from":1})")),
              HasSubstr("can only have other actors"));

  // The OpenAPI document describes the HTTP interface. The tests of modules/clients/ read it as
  // JSON.
  const std::string answer = Ask(1, Get("/openapi.json"));
  const std::string document = answer.substr(answer.find("\r\n\r\n") + 4);
  EXPECT_THAT(document, AllOf(HasSubstr(R"("openapi":"3.1.0")"),
                              HasSubstr(R"("/topics/Guest/{name}/said")")));
}

TEST_F(HttpTest, ListsActorsInPagesAndErasesThem) {
  Start(TROUPE_HELLO, 2);
  for (const std::string key : {"ann", "bob", "bob"})
    Ask(0, Post("/actors/Greeter/" + key + "/greet", ""));
  EXPECT_THAT(Ask(1, Get("/actors/Greeter?limit=1")),
              HasSubstr(R"("key":"ann","bytes":24}],"next":"kYW5u"})"));
  EXPECT_THAT(Ask(1, Get("/actors/Greeter?limit=1&after=kYW5u&state")),
              HasSubstr(R"("key":"bob","bytes":24,"state":{"times":2}}],"next":null})"));
  EXPECT_THAT(Ask(1, Get("/actors/Greeter?count&where=times%3E1")), HasSubstr(R"({"count":1})"));
  EXPECT_THAT(Ask(1, Get("/actors/Greeter?limit=0")), StartsWith("HTTP/1.1 400"));
  EXPECT_THAT(Ask(1, Get("/actors/Greeter?where=x")), StartsWith("HTTP/1.1 422"));

  const std::string erase = "DELETE /actors/Greeter/bob HTTP/1.1\r\nHost: x\r\n";
  // The dashboards of other nodes may only read.
  EXPECT_THAT(Ask(0, erase + "Origin: http://" + nodes_->nodes()[1].address + "\r\n\r\n"),
              StartsWith("HTTP/1.1 403"));
  EXPECT_THAT(Ask(0, erase + "\r\n"), HasSubstr(R"({"erased":true})"));
  EXPECT_THAT(Ask(1, erase + "\r\n"), HasSubstr(R"({"erased":false})"));
}

TEST_F(HttpTest, TheDashboardTellsWhatHappens) {
  Start(TROUPE_HELLO, 3);
  EXPECT_THAT(Ask(0, Get("/")), AllOf(HasSubstr("text/html"), HasSubstr("<title>troupe</title>"),
                                      HasSubstr("Content-Security-Policy: default-src 'none'")));
  EXPECT_THAT(Ask(0, Get("/dashboard/dashboard.js")), HasSubstr("text/javascript"));
  EXPECT_THAT(Ask(0, Get("/dashboard/passwd")), StartsWith("HTTP/1.1 404"));
  Ask(0, Post("/actors/Greeter/world/greet", R"({"name":"ann"})"));
  EXPECT_THAT(Ask(1, Get("/actors/greeter/world")),
              AllOf(HasSubstr(R"("actor":"Greeter/world")"), HasSubstr(R"("state":{"times":1})")));
  EXPECT_THAT(Ask(1, Get("/actors/Greeter/nobody")), HasSubstr(R"("exists":false})"));
  EXPECT_THAT(Ask(1, Get("/actors/Nobody/world")), StartsWith("HTTP/1.1 404"));
  EXPECT_THAT(Ask(1, Get("/cluster")),
              AllOf(HasSubstr("All is well: 3 nodes answer"), HasSubstr(R"("type":"Greeter")")));

  Socket reader(nodes_->nodes()[0].address);
  reader.Send(Get("/cluster/events"));
  EXPECT_THAT(reader.ReadUntil("All is well"), HasSubstr("event: shards\ndata: {\"shards\":256,"));
  nodes_->Kill(2, SIGKILL);
  const std::string dead = nodes_->nodes()[2].name;
  EXPECT_THAT(reader.ReadUntil(dead + " is down"),
              AllOf(HasSubstr(dead + " did not answer and was marked down"),
                    HasSubstr(dead + " is down; all actors are served")));
}

TEST_F(HttpTest, TheDashboardIsNotForOtherSites) {
  const auto permissions = directory_ + "/permissions.toml";
  std::ofstream(permissions) << "anonymous = ['Account.balance']\n[[principal]]\nname = 'all'\n"
                             << "token = '" << kHttpToken
                             << "'\nallow = ['Account', 'Account.$list']\n";
  Start(TROUPE_BANK, 2, {"--permissions", permissions, "--workers", "1"});
  EXPECT_THAT(Ask(0, Get("/actors/Account/ann/balance")), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Ask(0, Get("/actors/Account/ann")),
              AllOf(StartsWith("HTTP/1.1 401"), HasSubstr("the state of Account needs a token")));
  EXPECT_THAT(Ask(0, Get("/actors/Account")), StartsWith("HTTP/1.1 401"));
  const auto token = absl::StrCat("Authorization: Bearer ", kHttpToken, "\r\n");
  EXPECT_THAT(Ask(0, Get("/actors/Account/ann", token)), HasSubstr(R"("exists":false})"));
  EXPECT_THAT(Ask(0, Get("/actors/Account", token)), StartsWith("HTTP/1.1 200"));

  const auto from_page = [](const std::string& path, const std::string& host,
                            const std::string& site) {
    return absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: ", host, "\r\nSec-Fetch-Site: ", site,
                        "\r\n\r\n");
  };
  const std::string own = nodes_->nodes()[0].address, other = nodes_->nodes()[1].address;
  EXPECT_THAT(Ask(0, from_page("/cluster", own, "same-origin")), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Ask(0, from_page("/", own, "cross-site")), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Ask(0, from_page("/cluster", own, "cross-site")), StartsWith("HTTP/1.1 403"));
  // An attacker can let the host name of his site point to the node's address (DNS rebinding). Then
  // the browser considers requests to the node as requests to his site.
  EXPECT_THAT(Ask(0, from_page("/cluster", "evil.example:7100", "same-origin")),
              AllOf(StartsWith("HTTP/1.1 403"), HasSubstr("setting http-hosts")));
  // A page can hide all signs of a browser, so the name alone decides.
  const std::string foreign = " HTTP/1.1\r\nHost: evil.example:7100\r\nUser-Agent: curl\r\n\r\n";
  for (const char* path : {"/", "/cluster", "/cluster/events", "/actors/Account/ann",
                           "/actors/Account", "/actors/Account/ann/balance"}) {
    EXPECT_THAT(Ask(0, absl::StrCat("GET ", path, foreign)), StartsWith("HTTP/1.1 403"));
  }
  // If a node dies, the dashboard that was loaded from it sends its requests to another node. So
  // each node lets the dashboards of the other nodes read /cluster.
  const auto origin = [](const std::string& site) {
    return absl::StrCat("Origin: http://", site, "\r\n");
  };
  EXPECT_THAT(
      Ask(0, Get("/cluster", origin(other))),
      AllOf(StartsWith("HTTP/1.1 200"), HasSubstr("Access-Control-Allow-Origin: http://" + other)));
  EXPECT_THAT(Ask(0, Get("/cluster", origin("evil.example"))), StartsWith("HTTP/1.1 403"));
  EXPECT_THAT(Ask(0, Get("/actors", origin(other))), StartsWith("HTTP/1.1 403"));

  // Only the node's own page may act, and it has no more rights than a command.
  const auto act = [&](const std::string& path, const std::string& host, const std::string& more) {
    return Ask(0, absl::StrCat("POST ", path, " HTTP/1.1\r\nHost: ", host, "\r\n", more, "\r\n"));
  };
  const std::string retry = "/dead-letters/*/retry", deposit = "/actors/Account/ann/deposit";
  EXPECT_THAT(act(retry, own, origin(own)), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(act(deposit, own, origin(own)), StartsWith("HTTP/1.1 401"));
  EXPECT_THAT(Ask(0, Get("/actors/Account", origin(other))), StartsWith("HTTP/1.1 401"));
  for (const std::string& from :
       {origin(other), origin("evil.example"), std::string("Origin: null\r\n"),
        origin(own) + "Sec-Fetch-Site: same-site\r\n",
        std::string("Sec-Fetch-Site: cross-site\r\n")})
    EXPECT_THAT(act(retry, own, from), StartsWith("HTTP/1.1 403")) << from;
  EXPECT_THAT(act(retry, "evil.example:7100", origin("evil.example:7100")),
              StartsWith("HTTP/1.1 403"));

  std::vector<std::unique_ptr<Socket>> readers;
  for (int i = 0; i < 48; ++i) {
    readers.push_back(std::make_unique<Socket>(own));
    readers.back()->Send(Get("/cluster/events"));
    EXPECT_THAT(readers.back()->ReadUntil("\r\n\r\n"), StartsWith("HTTP/1.1 200"));
  }
  EXPECT_THAT(Ask(0, Get("/cluster/events")),
              AllOf(StartsWith("HTTP/1.1 503"),
                    HasSubstr("48 dashboards read from this worker of the node; at most")));
}

}  // namespace
}  // namespace troupe
