// Tests real nodes that encrypt their connections, with certificates that `troupe certs` has made.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "cluster_processes.h"
#include "hello.troupe.h"
#include "node_ending.h"
#include "node_output.h"
#include "troupe/actors/client.h"
#include "troupe/permissions/authorization.h"
#include "troupe/rpc/link.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

// Returns the output of `troupe ARGUMENTS` and its exit code.
std::string Troupe(const std::string& arguments) {
  return OutputOf(std::string(TROUPE_COMMAND) + " " + arguments);
}

// Returns a machine whose connections are encrypted with the certificates in a folder.
kj::Own<UvMachine> MachineWith(const std::string& certificates) {
  UvMachineOptions options{.node = "app"};
  options.certificates = ReadCertificates(certificates).value();
  return UvMachine::Create(std::move(options)).value();
}

class CertificatesTest : public ::testing::Test {
 protected:
  CertificatesTest() {
    SetStandardErrorLogLevel(LogLevel::kError);
    char directory[] = "/tmp/troupe-certificates-test-XXXXXX";
    directory_ = mkdtemp(directory);
    EXPECT_THAT(Troupe("certs " + certs()), HasSubstr("code 0"));
  }
  ~CertificatesTest() noexcept override { std::filesystem::remove_all(directory_); }

  std::string certs() const { return directory_ + "/certs"; }
  ClusterPlan Plan(int nodes) const {
    return {.binary = TROUPE_HELLO,
            .directory = directory_,
            .places = ClusterProcesses::OnLoopback(nodes),
            .arguments = {"--certs", certs() + "/node"},
            .prefix = "hello"};
  }
  // Returns the error of a client that tries to connect.
  static std::string ErrorOf(UvMachine& machine, const ClusterProcesses& nodes) {
    Client client(machine.control(), {.nodes = nodes.addresses()});
    std::string error = "none";
    client.Connected(absl::Seconds(2))
        .then([] {}, [&error](kj::Exception&& e) { error = Words(e); })
        .wait(machine.wait_scope());
    return error;
  }
  // Waits until a node has logged `text`.
  static bool Logs(const NodeProcess& node, const std::string& text) {
    const absl::Time deadline = absl::Now() + kLimit;
    while (absl::Now() < deadline) {
      if (TextOf(node.log_file).find(text) != std::string::npos) return true;
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
    return false;
  }

  // Sends an HTTP request on an encrypted connection, by default a call to an actor. Returns the
  // beginning of the answer.
  static std::string AskByHttp(UvMachine& machine, const std::string& address,
                               const std::string& line = "POST /actors/Greeter/world/greet") {
    auto& host = machine.control();
    auto& wait = machine.wait_scope();
    auto dialed = host.network().Dial(address, kLimit).wait(wait);
    auto encrypted = host.network().Encrypt(kj::mv(dialed.stream), Side::kDialed).wait(wait);
    const std::string request = line + " HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n";
    encrypted.stream->write(request.data(), request.size()).wait(wait);
    char answer[4096];
    const size_t size = encrypted.stream->tryRead(answer, 100, sizeof answer).wait(wait);
    return std::string(answer, size);
  }

  std::string directory_;
};

TEST_F(CertificatesTest, OnlyProgramsWithACertificateConnect) {
  ClusterProcesses nodes(Plan(3));
  nodes.StartAll();
  {
    auto machine = MachineWith(certs() + "/client");
    Client client(machine->control(), {.nodes = nodes.addresses()});
    auto& wait = machine->wait_scope();
    client.Connected(kLimit).wait(wait);
    EXPECT_EQ(client.Get<Greeter>("world").Greet("a").Wait(wait).times, 1u);
    nodes.Kill(0, SIGKILL);
    EXPECT_EQ(client.Get<Greeter>("world").Greet("a").Wait(wait).times, 2u);
    nodes.Start(0);
    EXPECT_TRUE(Logs(nodes.nodes()[0], "ready"));
    Client of_threads({.nodes = nodes.addresses(), .certs = certs() + "/client"});
    EXPECT_EQ(of_threads.Get<Greeter>("threads").Greet("a").Wait().times, 1u);
  }
  const std::string at = " --nodes " + nodes.addresses()[1];
  EXPECT_THAT(Troupe("status --certs " + certs() + "/client" + at),
              AllOf(HasSubstr("hello1"), HasSubstr("code 0")));
  EXPECT_THAT(Troupe("status" + at),
              AllOf(HasSubstr("takes only encrypted connections"), HasSubstr("code 1")));

  auto plain = std::move(UvMachine::Create({.node = "test"})).value();
  EXPECT_THAT(ErrorOf(*plain, nodes), HasSubstr("takes only encrypted connections"));
  plain = nullptr;
  // The node adds the name in the client's certificate to the metadata of each call. If the
  // metadata has no room for the name, the node refuses the call, but keeps the link.
  {
    auto machine = MachineWith(certs() + "/client");
    Client client(machine->control(), {.nodes = nodes.addresses()});
    CallMetadata full;
    for (size_t i = 0; i < kMetadataMax; ++i) full = full.With("k" + std::to_string(i), "v");
    std::string error = "none";
    client.Get<Greeter>("world", {.metadata = full})
        .Greet("a")
        .AsPromise()
        .then([](auto&&) {}, [&error](kj::Exception&& e) { error = Words(e); })
        .wait(machine->wait_scope());
    EXPECT_THAT(error, HasSubstr("metadata of a call: more than 16 entries"));
  }
  // The nodes must refuse a client whose certificate comes from another authority.
  EXPECT_THAT(Troupe("certs " + directory_ + "/others"), HasSubstr("code 0"));
  auto stranger = MachineWith(directory_ + "/others/client");
  EXPECT_THAT(ErrorOf(*stranger, nodes), HasSubstr("certificate"));
  stranger = nullptr;
  EXPECT_THAT(EndNodes(nodes), ::testing::IsEmpty());
}

TEST_F(CertificatesTest, AClientsCertificateDoesNotMakeANode) {
  EXPECT_THAT(OutputOf(std::string(TROUPE_HELLO) + " --certs " + certs() + "/client"),
              AllOf(HasSubstr("tls.crt is the certificate of \"client\""),
                    HasSubstr(", and not one of a node: its common name and a DNS name must be"),
                    HasSubstr("(setting certs)"), HasSubstr("code 2")));
  EXPECT_THAT(Troupe("certs " + certs() + " --client troupe-node"), HasSubstr("code 2"));
  ClusterProcesses nodes(Plan(1));
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  // A program with the certificate of a client claims to be a node. The real node must refuse it.
  auto machine = MachineWith(certs() + "/client");
  Introduction ours;
  ours.node = "hello2";
  ours.nonce = machine->control().RandomId();
  for (LinkKind lane : {LinkKind::kControl, LinkKind::kData}) {
    const auto dialed =
        DialLink(machine->control(), nodes.addresses()[0], lane, 0, ours, absl::Seconds(5))
            .wait(machine->wait_scope());
    EXPECT_EQ(dialed.refused, wire::Refusal::Reason::CERTIFICATE) << dialed.detail;
    EXPECT_THAT(dialed.detail, HasSubstr("says that it is a node, but its certificate is one of "));
  }
}

TEST_F(CertificatesTest, AnAuthorityWithoutItsKeyIsNotReplaced) {
  std::filesystem::remove(certs() + "/authority/ca.key");
  EXPECT_THAT(Troupe("certs " + certs()),
              AllOf(HasSubstr("ca.key is missing"), HasSubstr("code 1")));
}

TEST_F(CertificatesTest, RenewedCertificatesAreTakenUpWithoutARestart) {
  ClusterProcesses nodes(Plan(1));
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  // Both the authority and the certificates are new, so old clients can no longer connect.
  auto old = MachineWith(certs() + "/client");
  std::filesystem::remove_all(certs());
  EXPECT_THAT(Troupe("certs " + certs()), HasSubstr("code 0"));
  nodes.Kill(0, SIGHUP);
  ASSERT_TRUE(Logs(nodes.nodes()[0], "new certificates are in use"));
  // The node must refuse to use a client's certificate as its own.
  for (const char* file : {"/tls.crt", "/tls.key"}) {
    std::filesystem::copy_file(certs() + "/client" + file, certs() + "/node" + file,
                               std::filesystem::copy_options::overwrite_existing);
  }
  nodes.Kill(0, SIGHUP);
  ASSERT_TRUE(Logs(nodes.nodes()[0], "the new certificates cannot be used"));
  // The node must keep its certificates if their directory disappears. This is normal: `troupe run`
  // deletes the directory after the node has started, to protect the keys.
  std::filesystem::rename(certs() + "/node", certs() + "/away");
  nodes.Kill(0, SIGHUP);
  ASSERT_TRUE(Logs(nodes.nodes()[0], "the directory of the certificates is gone"));
  std::filesystem::rename(certs() + "/away", certs() + "/node");
  EXPECT_THAT(ErrorOf(*old, nodes), HasSubstr("certificate"));
  old = nullptr;
  auto renewed = MachineWith(certs() + "/client");
  EXPECT_EQ(ErrorOf(*renewed, nodes), "none");
  renewed = nullptr;
  EXPECT_THAT(EndNodes(nodes), ::testing::IsEmpty());
}

TEST_F(CertificatesTest, ACertificateSaysWhatAClientMayDo) {
  for (const char* client : {"reader", "boss"}) {
    EXPECT_THAT(Troupe("certs " + certs() + " --client " + client), HasSubstr("code 0"));
  }
  const auto permissions = directory_ + "/permissions.toml";
  std::ofstream(permissions)
      << "[[principal]]\nname = 'reader'\ncertificate = 'reader'\nallow = ['Greeter']\n"
      << "[[principal]]\nname = 'boss'\ncertificate = 'boss'\noperator = true\nallow = []\n";
  auto plan = Plan(1);
  plan.arguments.insert(plan.arguments.end(), {"--permissions", permissions});
  ClusterProcesses nodes(plan);
  nodes.StartAll();
  ASSERT_TRUE(Logs(nodes.nodes()[0], "ready"));
  for (const char* client : {"reader", "boss", "client"}) {
    auto machine = MachineWith(certs() + "/" + client);
    // In its metadata, each client claims to have the certificate "reader".
    Client caller(machine->control(),
                  {.nodes = nodes.addresses(), .metadata = {{kCertificate, "reader"}}});
    std::string error = "none";
    caller.Get<Greeter>("world")
        .Greet("a")
        .AsPromise()
        .then([](auto&&) {}, [&error](kj::Exception&& e) { error = Words(e); })
        .wait(machine->wait_scope());
    const bool allowed = std::string(client) == "reader";
    EXPECT_THAT(error, HasSubstr(allowed ? "none" : "not allowed")) << client;
    const auto command = "recover --yes --certs " + certs() + "/" + client + " --nodes ";
    const auto answer = Troupe(command + nodes.addresses()[0]);
    const bool operates = std::string(client) == "boss";
    EXPECT_EQ(answer.find("is not one of an operator") == answer.npos, operates) << answer;
    // Only an operator may run commands that show an actor's state or end its suspension.
    const auto access = " --certs " + certs() + "/" + client + " --nodes " + nodes.addresses()[0];
    for (const char* asks : {"state Greeter/world", "resume Greeter/world"}) {
      const auto told = Troupe(asks + access);
      EXPECT_EQ(told.find("is not one of an operator") == told.npos, operates) << told;
    }
    EXPECT_THAT(Troupe("call Greeter/world greet '{\"name\":\"x\"}'" + access),
                HasSubstr(allowed ? "code 0" : "code 1"));
    EXPECT_THAT(AskByHttp(*machine, nodes.addresses()[0]),
                HasSubstr(allowed ? "\"times\":" : "HTTP/1.1 403"));
    EXPECT_THAT(AskByHttp(*machine, nodes.addresses()[0], "GET /actors/Greeter/world"),
                HasSubstr(operates ? "HTTP/1.1 200" : "HTTP/1.1 403"));
    EXPECT_THAT(AskByHttp(*machine, nodes.addresses()[0], "GET /cluster"),
                HasSubstr(operates ? "HTTP/1.1 200" : "HTTP/1.1 403"));
  }
  const auto call = "call Greeter/world greet --certs " + certs() + "/reader --nodes ";
  std::ofstream(permissions) << "anonymous = [";
  ASSERT_TRUE(Logs(nodes.nodes()[0], "the old permissions stay in use"));
  EXPECT_THAT(Troupe(call + nodes.addresses()[0]), HasSubstr("code 0"));
  std::ofstream(permissions) << "anonymous = []";
  ASSERT_TRUE(Logs(nodes.nodes()[0], "read a changed file"));
  EXPECT_THAT(Troupe(call + nodes.addresses()[0]), HasSubstr("not allowed"));
  EXPECT_THAT(EndNodes(nodes), ::testing::IsEmpty());
}

TEST_F(CertificatesTest, FilesThatDoNotFitTogetherAreNamed) {
  EXPECT_THAT(std::string(ReadCertificates(directory_ + "/nowhere").status().message()),
              HasSubstr("cannot read " + directory_ + "/nowhere/ca.crt"));
  std::filesystem::copy_file(certs() + "/client/tls.key", certs() + "/node/tls.key",
                             std::filesystem::copy_options::overwrite_existing);
  EXPECT_THAT(std::string(ReadCertificates(certs() + "/node").status().message()),
              HasSubstr("tls.key is not the private key of the certificate in tls.crt"));
  std::ofstream(certs() + "/node/tls.crt") << "no certificate";
  EXPECT_THAT(std::string(ReadCertificates(certs() + "/node").status().message()),
              HasSubstr("tls.crt has no certificate in PEM format"));
}

}  // namespace
}  // namespace troupe
