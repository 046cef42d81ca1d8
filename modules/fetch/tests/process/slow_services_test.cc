// Tests of WebClient with real sockets and threads: a slow service delays nobody else.
#include <dlfcn.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "troupe/fetch/web_client.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/service_budget.h"
#include "troupe/runtime/socket_address.h"
#include "troupe/runtime/uv_machine.h"

namespace {

std::atomic<bool> name_server_hangs = false;
std::atomic<int> hanging_lookups = 0;

}  // namespace

// Replaces the system's resolver in this program, so that the names in slow.test can hang.
extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  if (name == nullptr || !std::string_view(name).ends_with(".slow.test")) {
    const auto real = reinterpret_cast<decltype(&getaddrinfo)>(::dlsym(RTLD_NEXT, "getaddrinfo"));
    return real(name, service, hints, found);
  }
  ++hanging_lookups;
  while (name_server_hangs) ::usleep(10'000);
  --hanging_lookups;
  return EAI_AGAIN;
}

namespace troupe {
namespace {

using ::testing::HasSubstr;

// A port whose connections nobody accepts. The kernel completes `backlog` of them, and one more.
class DeafPort {
 public:
  explicit DeafPort(int backlog) : fd_(::socket(AF_INET, SOCK_STREAM, 0)) {
    const SocketAddress any_port = SocketAddress::Parse("127.0.0.1:0").value();
    EXPECT_EQ(::bind(fd_, any_port.data(), any_port.size()), 0);
    EXPECT_EQ(::listen(fd_, backlog), 0);
  }
  ~DeafPort() { ::close(fd_); }
  std::string url() const { return "http://" + SocketAddress::OfBound(fd_).ToString(); }

 private:
  const int fd_;
};

class SlowServicesTest : public ::testing::Test {
 protected:
  static constexpr int kConnections = 16;
  static constexpr int kSlowRequests = 100;

  SlowServicesTest() {
    ServiceBudget::Of(host_).connections = kConnections;
    name_server_hangs = true;
  }
  ~SlowServicesTest() noexcept override {
    name_server_hangs = false;
    while (hanging_lookups > 0) ::usleep(1000);
  }

  // Resolves to the body of the answer, or to the error.
  kj::Promise<std::string> Start(WebRequest request) {
    return WebClient::Of(host_)
        .Send(std::move(request))
        .then([](WebAnswer&& answer) { return answer.body; },
              [](kj::Exception&& error) { return Words(error); })
        .eagerlyEvaluate(nullptr);
  }
  void StartSlow(const std::string& url) {
    slow_.push_back(Start({.url = url, .timeout = absl::Minutes(10)}));
  }
  template <typename T>
  T Await(kj::Promise<T> promise) {
    auto late = host_.timer().afterDelay(20 * TROUPE_TEST_SLOWDOWN * kj::SECONDS);
    return promise.exclusiveJoin(late.then([]() -> kj::Promise<T> { return Failed("held up"); }))
        .wait(machine_->wait_scope());
  }
  std::string ErrorAfterAMoment(const std::string& url) {
    return Await(Start({.url = url, .timeout = absl::Milliseconds(50)}));
  }

  // Accepts a connection, and sends `answer` as soon as a request begins.
  Task<void> AnswerOne(std::string answer) {
    auto accepting = listener_->Accept();
    auto accepted = co_await accepting;
    char request[1024];
    auto reading = accepted.stream->tryRead(request, 1, sizeof request);
    const size_t size = co_await reading;
    received_.assign(request, size);
    auto written = accepted.stream->write(answer.data(), answer.size());
    co_await written;
    accepted_.push_back(kj::mv(accepted.stream));
  }
  std::string port() const { return listener_->address().substr(sizeof "127.0.0.1" - 1); }

  // Another service answers, and the cluster can resolve its seeds and read its files.
  void ExpectOthersGoOn() {
    auto answering = AnswerOne("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi");
    const absl::Duration no_limit = absl::Minutes(10);
    EXPECT_EQ(Await(Start({.url = "http://localhost" + port() + "/a//b%2F", .timeout = no_limit})),
              "hi");
    EXPECT_THAT(received_, ::testing::StartsWith("GET /a//b%2F HTTP/1.1\r\n"));
    EXPECT_THAT(Await(host_.network().Resolve("localhost:1")), ::testing::Contains("127.0.0.1:1"));
    Await(host_.OffloadRead([] {}));
  }
  static auto OpenFiles() {
    return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  }

  kj::Own<UvMachine> machine_ = UvMachine::Create({.node = "test"}).value();
  Host& host_ = machine_->control();
  kj::Own<Listener> listener_ = host_.network().Listen("127.0.0.1:0").value();
  std::vector<kj::Own<kj::AsyncIoStream>> accepted_;
  std::string received_;
  std::vector<kj::Promise<std::string>> slow_;
};

TEST_F(SlowServicesTest, ANameThatHangsTakesOnlyItsShareOfThreadsAndDelaysNobody) {
  EXPECT_THAT(ErrorAfterAMoment("http://api.slow.test"), HasSubstr("was not resolved in time"));
  for (int i = 0; i < kSlowRequests; ++i) StartSlow("http://api.slow.test");
  ExpectOthersGoOn();
  EXPECT_LE(hanging_lookups, 1 + kConnections / 4) << "one has outlived its request";
}

TEST_F(SlowServicesTest, ADomainWhoseNamesAllHangDelaysNobody) {
  for (int i = 0; i < kConnections; ++i)
    EXPECT_THAT(ErrorAfterAMoment(absl::StrCat("http://", i, "x.slow.test")),
                HasSubstr("resolved"));
  for (int i = 0; i < kSlowRequests; ++i) StartSlow(absl::StrCat("http://", i, "y.slow.test"));
  ExpectOthersGoOn();
  EXPECT_LE(hanging_lookups, kConnections + kConnections / 2) << "the first ones have timed out";
}

TEST_F(SlowServicesTest, ServicesThatDoNotConnectOrDoNotAnswerLeaveConnectionsToOthers) {
  const DeafPort never_answers(kSlowRequests), never_connects(0);
  ErrorAfterAMoment("http://127.0.0.1:1");  // libcurl starts with descriptors of its own.
  const auto files_before = OpenFiles();
  EXPECT_THAT(ErrorAfterAMoment(never_connects.url()), HasSubstr("did not answer within"));
  EXPECT_THAT(ErrorAfterAMoment(never_connects.url()), HasSubstr("no connection was made in time"));
  for (int i = 0; i < kSlowRequests; ++i) {
    StartSlow(never_answers.url());
    StartSlow(never_connects.url());
  }
  EXPECT_THAT(ErrorAfterAMoment(never_answers.url()),
              HasSubstr("held all connections that it may"));
  EXPECT_LT(OpenFiles() - files_before, kConnections / 2);
  EXPECT_THAT(Await(Start({.url = "http://127.0.0.1:1", .may_retry = false})), HasSubstr("refused"))
      << "another service of the same machine is tried";
  ExpectOthersGoOn();
}

TEST_F(SlowServicesTest, WhatAServiceSendsUnaskedIsNotTheAnswerToTheNextRequest) {
  const WebRequest request{.url = "http://127.0.0.1" + port(), .timeout = absl::Minutes(10)};
  auto first = AnswerOne("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\none");
  EXPECT_EQ(Await(Start(request)), "one");
  const std::string unasked = "HTTP/1.1 400 Bad\r\nContent-Length: 3\r\n\r\nbad";
  Await(accepted_.at(0)->write(unasked.data(), unasked.size()).then([] { return true; }));
  for (int round = 0; round < 3; ++round)  // Each lets the loop look at its sockets.
    Await(host_.timer().afterDelay(10 * kj::MILLISECONDS).then([] { return true; }));
  auto second = AnswerOne("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\ntwo");
  EXPECT_EQ(Await(Start(request)), "two");
}

TEST_F(SlowServicesTest, AnAnswerCountsThoughTheServiceNeverReadsTheBody) {
  auto answering = AnswerOne("HTTP/1.1 413 Too Large\r\nContent-Length: 2\r\n\r\nno");
  const std::string body(32 << 20, 'x');  // More than the kernel buffers.
  EXPECT_EQ(Await(Start({.url = "http://127.0.0.1" + port(), .body = body})), "no");
}

}  // namespace
}  // namespace troupe
