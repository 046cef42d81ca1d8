// What peers without a certificate get from real ports, and what they cost.
#include "troupe/runtime/tls/strangers.h"

#include <openssl/ssl.h>
#include <sys/socket.h>

#include <deque>

#include "certificates_fixture.h"
#include "troupe/public_port/worker/server_tls.h"
#include "troupe/rpc/send_and_close.h"
#include "troupe/runtime/socket_address.h"
#include "troupe/runtime/tls/certificate_notices.h"

namespace troupe {
namespace {

std::string AClientHello() {
  SSL_CTX* const context = SSL_CTX_new(TLS_client_method());
  SSL* const ssl = SSL_new(context);
  KJ_DEFER(SSL_free(ssl); SSL_CTX_free(context));
  SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  SSL_set1_groups_list(ssl, "P-256");
  SSL_connect(ssl);
  std::string hello(4096, '\0');
  hello.resize(BIO_read(SSL_get_wbio(ssl), hello.data(), 4096));
  return hello;
}

kj::AutoCloseFd SendRaw(const std::string& address, const std::string& bytes) {
  const auto to = SocketAddress::Parse(address).value();
  kj::AutoCloseFd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const linger reset{1, 0};
  ::setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
  if (::connect(fd, to.data(), to.size()) == 0)
    ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  return fd;
}

std::string AskPlainly(const std::string& address, const std::string& line) {
  std::string answer(4096, '\0');
  const auto fd = SendRaw(address, line + " HTTP/1.0\r\n\r\n");
  answer.resize(std::max<ssize_t>(0, ::recv(fd, answer.data(), answer.size(), MSG_WAITALL)));
  return answer;
}

std::string AskByTls(const std::string& address, const std::string& line) {
  return OutputOf("printf '" + line + " HTTP/1.0\\r\\n\\r\\n' | openssl s_client -quiet " +
                  address);
}

using Strangers = CertificatesTest;

TEST_F(Strangers, AFloodOfHellosFromTheSameAddressKeepsNobodyOut) {
  ClusterProcesses nodes(Plan(3));
  nodes.StartAll();
  for (const auto& node : nodes.nodes()) ASSERT_TRUE(Logs(node, "ready"));
  SteadyCalls calls(nodes, certs() + "/client");
  const absl::Time began = absl::Now();
  std::atomic<int> sent = 0;
  const std::jthread flood([&sent, to = nodes.addresses()[0]](std::stop_token stop) {
    const std::string hello = AClientHello();
    std::deque<kj::AutoCloseFd> held;
    for (; !stop.stop_requested(); ++sent) {
      const Preamble first = MakePreamble(static_cast<LinkKind>(sent % 4), 0, true);
      held.push_back(
          SendRaw(to, std::string(first.bytes, first.bytes + (sent % 5 ? 16 : 0)) + hello));
      if (held.size() > 500) held.pop_front();
      if (sent % 4 == 0) absl::SleepFor(TROUPE_TEST_SLOWDOWN * absl::Milliseconds(1));
    }
  });
  while (sent < 4000) absl::SleepFor(absl::Milliseconds(10));
  nodes.Kill(2, SIGKILL);
  nodes.Start(2);
  EXPECT_TRUE(Logs(nodes.nodes()[2], " ready ", 2));
  Client late({.nodes = {nodes.addresses()[0]}, .certs = certs() + "/client"});
  EXPECT_EQ(late.Get<Greeter>("late").Greet("a").Wait().times, 1u);
  EXPECT_THAT(AskByTls(nodes.addresses()[0], "GET /health"), HasSubstr("200 OK"));
  const auto lines =
      static_cast<int64_t>(TimesLogged(nodes.nodes()[0], "connection refused peer="));
  EXPECT_LE(lines, 3 * (2 + (absl::Now() - began) / absl::Seconds(10)));
}

TEST_F(Strangers, AMonitorLearnsOnlyWhetherANodeRunsAndServes) {
  ClusterProcesses nodes(Plan(2));
  const std::string at = nodes.addresses()[0];
  for (size_t started : {0, 1}) {
    nodes.Start(started);
    ASSERT_TRUE(Logs(nodes.nodes()[0], started == 0 ? "listening" : " ready "));
    for (const auto ask : {AskPlainly, AskByTls}) {
      EXPECT_THAT(ask(at, "HEAD http://n1/health?x"), HasSubstr("200 OK"));
      EXPECT_THAT(ask(at, "GET /ready"), HasSubstr(started == 0 ? "503 Service" : "200 OK"));
      EXPECT_THAT(ask(at, "OPTIONS /health"), HasSubstr("200 OK"));
      for (const char* more :
           {"GET /metrics", "GET /health/../cluster", "POST /actors/Greeter/a/greet"}) {
        EXPECT_THAT(ask(at, more),
                    AllOf(HasSubstr("403 Forbidden"), HasSubstr("needs a client certificate")));
      }
    }
  }
  EXPECT_THAT(EndNodes(nodes), ::testing::IsEmpty());
}

TEST_F(Strangers, TlsOnAPlainPortFailsClearly) {
  auto plan = Plan(1);
  plan.arguments.clear();
  ClusterProcesses nodes(plan);
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  auto machine = MachineWith(certs() + "/client");
  EXPECT_THAT(DialLink(machine->control(), nodes.addresses()[0], LinkKind::kData, 0, {}, kLimit)
                  .wait(machine->wait_scope())
                  .detail,
              HasSubstr("the peer does not use TLS"));
}

TEST_F(Strangers, AreCheckedOffTheLoopWhichMayGiveUpAtAnyTime) {
  auto machine = UvMachine::Create({.node = "n"}).value();
  const auto check = [&machine] {
    return CheckStranger(machine->control(), "10.0.0.1", [loop = std::this_thread::get_id()] {
      return std::this_thread::get_id() != loop;
    });
  };
  for (int i = 0; i < 1000; ++i) auto dropped = check();
  EXPECT_TRUE(check().wait(machine->wait_scope()));
  std::atomic<bool> go_on = false;
  std::vector<kj::Promise<bool>> waiting;
  while (waiting.size() < 17'000) {
    waiting.push_back(CheckStranger(machine->control(), "10.0.0.1", [&go_on] {
      while (!go_on) absl::SleepFor(absl::Milliseconds(1));
      return false;
    }));
  }
  auto last =
      check().then([](bool) { return std::string(); }, [](kj::Exception&& e) { return Words(e); });
  EXPECT_THAT(last.wait(machine->wait_scope()),
              HasSubstr("too many unauthenticated peers wait for this node"));
  waiting.clear();
  go_on = true;
  machine = nullptr;
}

class ServerTlsTest : public CertificatesTest {
 protected:
  ServerTlsTest() {
    Make("first", "rsa:2048");
    tls_ = ServerTls::Open(directory_ + "/chain.pem", directory_ + "/key.pem").value();
  }
  ~ServerTlsTest() noexcept override {}

  void Make(const std::string& name, const std::string& key) {
    Shell("openssl req -x509 -nodes -days 3 -keyout key.pem -out chain.pem -subj /CN=" + name +
          " -newkey " + key);
  }
  // Serves one connection, while `client` runs on another thread.
  std::string Serve(std::function<std::string()> client) {
    auto served = listener_->Accept()
                      .then([this](Accepted&& accepted) {
                        return tls_->Accept(host_, kj::mv(accepted.stream));
                      })
                      .then([this](kj::Own<kj::AsyncIoStream> stream) {
                        return SendAndClose(host_.timer(), kj::mv(stream), "welcome");
                      })
                      .eagerlyEvaluate([](kj::Exception&&) {});
    std::string out;
    host_.Offload([&] { out = client(); }).wait(machine_->wait_scope());
    return out;
  }
  std::string Visit(const std::string& options) {
    const auto command =
        "openssl s_client </dev/null -ign_eof " + options + " " + listener_->address();
    return Serve([&] { return Shell(command); });
  }

  kj::Own<UvMachine> machine_ = UvMachine::Create({.node = "n"}).value();
  Host& host_ = machine_->control();
  kj::Own<Listener> listener_ = host_.network().Listen("127.0.0.1:0").value();
  std::shared_ptr<ServerTls> tls_;
};

TEST_F(ServerTlsTest, SpeaksOnlyModernTlsAndResumes) {
  for (const std::string version : {"-tls1_2", "-tls1_3"}) {
    EXPECT_THAT(Visit(version + " -alpn h2,http/1.1 -sess_out session"),
                AllOf(HasSubstr("ALPN protocol: http/1.1"), HasSubstr("welcome")));
    EXPECT_THAT(Visit(version + " -sess_in session"), HasSubstr("Reused, "));
    EXPECT_THAT(Visit(version + " -groups P-384:X25519"), HasSubstr("Temp Key: X25519"));
  }
  EXPECT_THAT(Visit("-tls1_2 -cipher kRSA:kDHE:SHA1:SHA256:SHA384"),
              HasSubstr("handshake failure"));
  EXPECT_THAT(Serve([at = listener_->address()] { return AskPlainly(at, "GET /"); }),
              HasSubstr("this port uses TLS: use https:// or wss://"));
}

TEST_F(ServerTlsTest, RefusesARenewalThatBrowsersWouldRefuse) {
  Make("second", "rsa:2048 -addext extendedKeyUsage=clientAuth");
  auto following = tls_->Follow(host_).eagerlyEvaluate(nullptr);
  for (const auto end = absl::Now() + kLimit; CertificateNotices(host_).size() < 2;) {
    ASSERT_LT(absl::Now(), end);
    host_.timer().afterDelay(20 * kj::MILLISECONDS).wait(machine_->wait_scope());
  }
  EXPECT_THAT(Visit(""), HasSubstr("first"));
}

TEST_F(ServerTlsTest, FollowsItsFilesButKeepsTheOldOnesIfTheyAreBad) {
  auto following = tls_->Follow(host_).eagerlyEvaluate(nullptr);
  EXPECT_THAT(CertificateNotices(host_),
              ::testing::ElementsAre(HasSubstr("public port expires on")));
  const auto await_notices = [this](size_t count) {
    for (const auto end = absl::Now() + kLimit; CertificateNotices(host_).size() != count;) {
      ASSERT_LT(absl::Now(), end);
      host_.timer().afterDelay(20 * kj::MILLISECONDS).wait(machine_->wait_scope());
    }
  };
  Shell("cp certs/node/tls.key key.pem");
  await_notices(2);
  EXPECT_THAT(Visit(""), HasSubstr("first"));
  Shell("cp certs/node/tls.crt chain.pem");
  await_notices(0);
  EXPECT_THAT(Visit("-tls1_2"), AllOf(HasSubstr(kNodeCertificateName), HasSubstr("welcome")));
}

}  // namespace
}  // namespace troupe
