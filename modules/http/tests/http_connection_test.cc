// HttpConnection: understands what libraries send, refuses what could be read in two ways, and does
// not let slow peers use up the memory or hold a connection forever.
#include "troupe/http/server/http_connection.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <list>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/http/server/http_routes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class HttpConnectionTest : public ::testing::Test {
 protected:
  ~HttpConnectionTest() noexcept override {}

  struct Peer {
    kj::Own<kj::AsyncIoStream> stream;
    std::string error = {};
    bool ended = false;
    kj::Promise<void> served = nullptr;
    kj::Promise<void> sent = kj::READY_NOW;
  };

  // /big/N has N KiB, /refuse reads no body, and other paths tell "HOST|PATH|BODY".
  static kj::Promise<HttpReply> Answer(HttpConnection& http) {
    const HttpRequest& request = http.request();
    if (HasPath(request, "/refuse")) return Problem(403, "no");
    if (HasPath(request, "/big/N"))
      return HttpReply{.body = std::string(std::stoul(request.path[1]) << 10, 'x')};
    return http.WithBody([&request](std::string body) -> kj::Promise<HttpReply> {
      return HttpReply{
          .body = absl::StrCat(request.host, "|", absl::StrJoin(request.path, ","), "|", body)};
    });
  }
  Peer& Open(const std::string& text, PeerBuffers* buffers = nullptr) {
    auto pipe = kj::newTwoWayPipe();
    Peer& peer = peers_.emplace_back(Peer{kj::mv(pipe.ends[0])});
    auto http = kj::heap<HttpConnection>(timer_, buffers ? buffers : &buffers_,
                                         kj::mv(pipe.ends[1]), HttpSizes{4096, 400000});
    auto served = http->Serve([&known = *http] { return Answer(known); }).AsPromise();
    peer.served = served.attach(kj::mv(http)).eagerlyEvaluate([&peer](kj::Exception&& e) {
      peer.error = Words(e);
    });
    return Send(peer, text);
  }
  Peer& Send(Peer& peer, const std::string& text) {
    const std::string& kept = texts_.emplace_back(text);
    peer.sent = peer.sent.then([&] { return peer.stream->write(kept.data(), kept.size()); })
                    .eagerlyEvaluate(nullptr);
    for (int i = 0; i < 4; ++i) Wait(0);
    return peer;
  }
  void Wait(int seconds) {
    timer_.advanceTo(timer_.now() + seconds * kj::SECONDS);
    scope_.poll();
  }
  std::string Read(Peer& peer) {
    std::string out;
    for (char bytes[4096]; !peer.ended;) {
      auto read = peer.stream->tryRead(bytes, 1, sizeof bytes);
      if (!read.poll(scope_)) break;
      const size_t n = read.wait(scope_);
      out.append(bytes, n);
      peer.ended = n == 0;
    }
    return out;
  }
  static std::string Big(int kib) {
    return absl::StrCat("GET /big/", kib, " HTTP/1.1\r\nHost:\r\n\r\n");
  }

  const std::string post_ = "POST /a HTTP/1.1\r\nHost:\r\n";
  const std::string chunked_ = post_ + "Transfer-Encoding: Chunked\r\n\r\n";
  const std::string next_ = "GET /next HTTP/1.1\r\nHost:\r\n\r\n";
  kj::EventLoop loop_;
  kj::WaitScope scope_{loop_};
  kj::TimerImpl timer_{kj::origin<kj::TimePoint>()};
  PeerBuffers::Room room_{.most_bytes = 300 << 10};
  PeerBuffers buffers_{timer_, room_}, other_buffers_{timer_, room_};
  std::list<std::string> texts_;
  std::list<Peer> peers_;
};

TEST_F(HttpConnectionTest, UnderstandsRequestsInPiecesOfAnySize) {
  const std::pair<std::string, std::string> forms[] = {
      {post_ + "content-length:\t3 \r\n\r\nabc\r\n", "|a|abc"},
      {chunked_ + "2;x=\"\\\"; y\";v=w\r\nab\r\n00A\r\n01\r\n456789\r\n0;z\r\nSum: 1\r\n\r\n",
       "|a|ab01\r\n456789"},
      {"GET HTTP://h:1/a%2Fb/+/?q=/ HTTP/1.1\r\nHost: other\r\n\r\n", "h:1|a/b,+,|"},
      {"GET https://h?q HTTP/1.1\r\nHost:\r\n\r\n", "h||"},
      {"OPTIONS * HTTP/1.1\r\nHost:\r\n\r\n", "||"},
      {"HEAD /a HTTP/1.1\r\nHost:\r\n\r\n", "\r\n\r\n"},
      {"GET /a HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n", "|a|"},
      {post_ + "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n\r\n", "|a|"},
      {"POST /refuse HTTP/1.1\r\nHost:\r\nContent-Length: 5\r\n\r\nGET /", "\"no\"}"}};
  for (const auto& [request, answer] : forms) {
    for (const size_t piece : {1, 2, 7, 1000}) {
      Peer& peer = Open("");
      std::string seen;
      const std::string both = request + next_;
      for (size_t at = 0; at < both.size(); at += piece)
        seen += Read(Send(peer, both.substr(at, piece)));
      EXPECT_THAT(seen, AllOf(HasSubstr(answer + "HTTP/1.1 200"), EndsWith("|next|")))
          << request << piece;
    }
  }
}

TEST_F(HttpConnectionTest, ServesNothingAfterADoubtfulRequest) {
  const struct {
    std::string request, status, text;
  } forms[] = {
      {post_ + "Content-Length: 0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "400",
       "no Content-Length"},
      {"POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "400",
       "expected HTTP/1.1"},
      {post_ + "Content-Length: 0\r\nContent-Length: 9\r\n\r\n", "400", "expected a number"},
      {post_ + "Content-Length: +0\r\n\r\n", "400", "expected a number"},
      {post_ + "Content-Length:\r\n\r\n", "400", "expected a number"},
      {post_ + "Content-Length: 18446744073709551616\r\n\r\n", "400", "expected a number"},
      {post_ + "Content-Length : 0\r\n\r\n", "400", "expected NAME: VALUE"},
      {post_ + "A: b\r\n Content-Length: 9\r\n\r\n", "400", "expected NAME: VALUE"},
      {post_ + "A: b\rContent-Length: 9\r\n\r\n", "400", "expected NAME: VALUE"},
      {post_ + "Host: a\r\nHost: b\r\n\r\n", "400", "header Host: expected one"},
      {post_ + "Transfer-Encoding: gzip, chunked\r\n\r\n", "501", "expected chunked"},
      {post_ + "Content-Encoding: gzip\r\nContent-Length: 1\r\n\r\nx", "415",
       "a body that is not compressed"},
      {post_ + "Expect: more\r\n\r\n", "417", "expected 100-continue"},
      {post_ + "A: " + std::string(4096, 'x') + "\r\n\r\n", "431",
       "the request has more than 4096 bytes"},
      {chunked_ + "1\r\nab\r\n0\r\n\r\n", "400", "chunked body: expected the end of the chunk"},
      {chunked_ + "1;\na\r\n0\r\n\r\n", "400", "ends with CR LF"},
      {"GET /a HTTP/1.1\r\n\r\n", "400", "header Host: expected one"},
      {"GET /a\tb HTTP/1.1\r\nHost:\r\n\r\n", "400", "request line: expected METHOD"},
      {post_ + "Transfer-Encoding: chunked\t\r\n\r\n0\r\n\r\n", "400", "no tab after the value"},
      {chunked_ + "0 \r\n\r\n", "400", "a hexadecimal size"},
      {chunked_ + "0;\r\n\r\n", "400", "expected extensions such as"},
      {chunked_ + "0;a =b\r\n\r\n", "400", "expected extensions such as"},
      {chunked_ + "0;a=\"b\\\"\r\n\r\n", "400", "expected extensions such as"},
      {chunked_ + "0\r\nContent-Length: 9\r\n\r\n", "400", "no trailer about the length"},
      {chunked_ + "0x0\r\n\r\n", "400", "a hexadecimal size"},
      {chunked_ + "10000000000000000\r\n\r\n", "400", "a hexadecimal size"},
      {chunked_ + "1\r\na\r\nffffffffffffffff\r\n", "413", "at most 400000 are allowed"},
      {chunked_ + "0\r\n", "400", "a trailer or an empty line"},
      {chunked_ + "1;" + std::string(9000, 'x'), "400", "shorter extensions"},
      {"GET /a b HTTP/1.1\r\n\r\n", "400", "request line: expected METHOD"},
      {"GET ftp://a/ HTTP/1.1\r\n\r\n", "400", "a path or URL"},
      {"PRI * HTTP/2.0\r\n\r\n", "505", "HTTP/1.1 or HTTP/1.0"},
      {"\x16\x03\x01", "400", "does not use TLS"},
      {"GET /a HTTP/1.1\nHost:\n\n", "200", "|a|"},
      {"GET /a HTTP/1.0\r\n\r\n", "200", "|a|"},
      {post_ + "Connection: TE, close\r\n\r\n", "200", "|a|"}};
  for (const auto& [request, status, text] : forms) {
    Peer& peer = Open(request + next_);
    EXPECT_THAT(Read(peer),
                AllOf(StartsWith("HTTP/1.1 " + status), HasSubstr(text), Not(HasSubstr("|next|"))));
    EXPECT_TRUE(peer.ended) << request;
  }
}

TEST_F(HttpConnectionTest, AsksOnlyForABodyThatItWants) {
  const std::string expect = " HTTP/1.1\r\nHost:\r\nExpect: 100-continue\r\nContent-Length: ";
  Peer& peer = Open("POST /a" + expect + "200000\r\n\r\n");
  EXPECT_EQ(Read(peer), "HTTP/1.1 100 Continue\r\n\r\n");
  for (const size_t part : {1, 99999, 100000}) Send(peer, std::string(part, 'x'));
  EXPECT_TRUE(Read(peer).ends_with("|a|" + std::string(200000, 'x')));
  EXPECT_THAT(Read(Send(peer, "POST /refuse" + expect + "1\r\n\r\n")), StartsWith("HTTP/1.1 403"));
  EXPECT_TRUE(peer.ended);
  EXPECT_THAT(Read(Open("POST /a" + expect + "400001\r\n\r\n")), StartsWith("HTTP/1.1 413"));
}

TEST_F(HttpConnectionTest, EndsTheOldestTransferToMakeRoom) {
  Peer &oldest = Open(Big(200)), &slow = Open(Big(90));
  EXPECT_EQ(oldest.error, "");
  Peer& quick = Open(Big(100));
  EXPECT_THAT(oldest.error, HasSubstr("make room"));
  EXPECT_EQ(slow.error, "") << "there is enough room for this one";
  EXPECT_GT(Read(quick).size(), 100u << 10);
  EXPECT_THAT(Read(Open(chunked_ + "60000\r\n" + std::string(390000, 'x'))),
              HasSubstr("make room"));
}

TEST_F(HttpConnectionTest, SlowTransfersLeaveRoomForOtherEventLoops) {
  Peer& slow = Open(Big(250));
  EXPECT_THAT(Open(Big(100), &other_buffers_).error, HasSubstr("make room"));
  EXPECT_EQ(slow.error, "");
  Wait(2);
  EXPECT_THAT(slow.error, HasSubstr("make room"));
  EXPECT_EQ(Open(Big(100), &other_buffers_).error, "");
}

TEST_F(HttpConnectionTest, EndsPeersThatAreTooSlowEvenIfTheyGoOn) {
  Peer &silent = Open(""), &head = Open(post_), &body = Open(chunked_), &deaf = Open(Big(1));
  Wait(9);
  EXPECT_EQ(Read(Send(head, "A: b\r\n")), "");
  Wait(2);
  EXPECT_THAT(Read(head), HasSubstr("the headers have not come in time"));
  EXPECT_TRUE(Read(silent).empty() && silent.ended);
  Wait(18);
  EXPECT_EQ(Read(Send(body, "1\r\nx\r\n")) + deaf.error, "");
  Wait(2);
  EXPECT_THAT(Read(body), HasSubstr("the body has not come in time"));
  EXPECT_THAT(deaf.error, HasSubstr("too long"));
}

TEST_F(HttpConnectionTest, EachRequestMovesTheTimeLimit) {
  Peer &idle = Open(next_), &late = Open(next_);
  for (int i = 0; i < 3; ++i) {
    for (Peer* peer : {&idle, &late}) EXPECT_THAT(Read(*peer), EndsWith("|next|"));
    Wait(619);
    for (Peer* peer : {&idle, &late}) Send(*peer, next_);
  }
  for (Peer* peer : {&idle, &late}) EXPECT_THAT(Read(*peer), EndsWith("|next|"));
  Wait(2);
  Send(late, post_);
  Wait(9);
  EXPECT_EQ(Read(late), "");
  Wait(1);
  EXPECT_THAT(Read(late), HasSubstr("the headers have not come in time"));
  Wait(607);
  EXPECT_TRUE(Read(idle).empty() && !idle.ended);
  Wait(1);
  EXPECT_TRUE(Read(idle).empty() && idle.ended);
}

}  // namespace
}  // namespace troupe
