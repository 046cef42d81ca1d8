// For tests of real nodes with certificates.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <atomic>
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

using ::testing::AllOf;
using ::testing::HasSubstr;

// Returns the output of `troupe ARGUMENTS` and its exit code.
inline std::string Troupe(const std::string& arguments) {
  return OutputOf(std::string(TROUPE_COMMAND) + " " + arguments);
}

// Returns a machine whose connections are encrypted with the certificates in a folder.
inline kj::Own<UvMachine> MachineWith(const std::string& certificates) {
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
        .AsPromise()
        .then([] {}, [&error](kj::Exception&& e) { error = Words(e); })
        .wait(machine.wait_scope());
    return error;
  }
  static size_t TimesLogged(const NodeProcess& node, const std::string& text) {
    const std::string log = TextOf(node.log_file);
    size_t times = 0;
    for (size_t at = log.find(text); at != log.npos; at = log.find(text, at + 1)) ++times;
    return times;
  }
  // Runs a shell command in the test's directory.
  std::string Shell(const std::string& command) const {
    return OutputOf("cd " + directory_ + " && " + command);
  }
  // Waits until a node has logged `text` so many `times`.
  static bool Logs(const NodeProcess& node, const std::string& text, size_t times = 1) {
    const absl::Time deadline = absl::Now() + kLimit;
    while (absl::Now() < deadline) {
      if (TimesLogged(node, text) >= times) return true;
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

// A client that calls actors on all nodes while it exists. No call may fail or run twice.
class SteadyCalls {
 public:
  SteadyCalls(const ClusterProcesses& nodes, const std::string& certs)
      : client_({.nodes = nodes.addresses(), .certs = certs}) {
    Round();
    thread_ = std::thread([this] {
      while (!ended_ && !::testing::Test::HasFailure()) EXPECT_NO_THROW(Round());
    });
  }
  ~SteadyCalls() {
    ended_ = true;
    thread_.join();
    EXPECT_NO_THROW(Round());
  }

 private:
  void Round() {
    ++rounds_;
    for (int i = 0; i < 16; ++i) {
      EXPECT_EQ(client_.Get<Greeter>(std::to_string(i)).Greet("a").Wait().times, rounds_);
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }

  Client client_;
  uint64_t rounds_ = 0;
  std::atomic<bool> ended_ = false;
  std::thread thread_;
};

}  // namespace troupe
