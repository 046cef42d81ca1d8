// PublicFixture: a simulated cluster with the actors of plaza.h, whose nodes have a public port.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <string>

#include "plaza.h"
#include "troupe/http/http.h"
#include "troupe/public_port/public_port.h"
#include "troupe/sim/cluster.h"

namespace troupe {

// The client's end of a connection. Its functions let virtual time pass.
class PublicPeer {
 public:
  PublicPeer(sim::Cluster& cluster, kj::Own<kj::AsyncIoStream> stream)
      : cluster_(cluster), stream_(kj::mv(stream)) {}

  void Send(const std::string& text) {
    cluster_.Await(stream_->write(text.data(), text.size()).catch_([](kj::Exception&&) {}));
  }
  // Adds to `seen`. Returns false if the connection has ended, or nothing comes in time.
  bool ReadSome(absl::Duration limit = absl::Seconds(20)) {
    char bytes[4096];
    auto read = stream_->tryRead(bytes, 1, sizeof bytes);
    const auto n = cluster_.TryAwait(read.catch_([](kj::Exception&&) { return size_t{0}; }), limit);
    seen.append(bytes, n.value_or(0));
    ended = n == 0u;
    return n > 0u;
  }
  // These take what they return out of `seen`. It is less if ReadSome() fails.
  std::string Read(size_t bytes) {
    while (seen.size() < bytes && ReadSome()) continue;
    const std::string out = seen.substr(0, bytes);
    seen.erase(0, bytes);
    return out;
  }
  std::string ReadUntil(const std::string& text) {
    for (int i = 0; i < 1000 && seen.find(text) == seen.npos && ReadSome();) ++i;
    return Read(seen.find(text) == seen.npos ? seen.size() : seen.find(text) + text.size());
  }
  std::string ReadAnswer() {
    const std::string head = ReadUntil("\r\n\r\n");
    const size_t length = head.find("Content-Length: ");
    return length == head.npos ? head : head + Read(std::stoul(head.substr(length + 16)));
  }
  std::string Ask(const std::string& request) {
    Send(request);
    return ReadAnswer();
  }

  std::string seen;
  bool ended = false;

 private:
  sim::Cluster& cluster_;
  kj::Own<kj::AsyncIoStream> stream_;
};

class PublicFixture : public ::testing::TestWithParam<uint64_t> {
 protected:
  void Start(std::vector<std::string> nodes = {"a", "b", "c"}, size_t workers = 2) {
    HostPlaza(registry_);
    registry_.With<Http>(http_options_);
    registry_.With<PublicPort>(options_);
    cluster_ = std::make_unique<sim::Cluster>(
        sim::ClusterOptions{
            .seed = GetParam(), .nodes = nodes, .workers = workers, .roles = roles_},
        registry_);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  // `from` names the client's machine.
  PublicPeer Connect(const std::string& node = "a", const std::string& from = "phone",
                     const std::string& port = "8080") {
    auto& world = cluster_->world();
    if (machines_.insert(from).second) world.AddMachine(from);
    Dialed dialed = cluster_->Await(world.machine(from).control().network().Dial(
        world.Ip(node) + ":" + port, absl::Seconds(5)));
    KJ_REQUIRE(dialed.outcome == DialOutcome::kConnected, dialed.detail);
    return PublicPeer(*cluster_, kj::mv(dialed.stream));
  }
  std::string Ask(const std::string& request) { return Connect().Ask(request); }

  // `more` are whole lines of headers.
  static std::string Get(const std::string& path, const std::string& more = "") {
    return "GET " + path + " HTTP/1.1\r\nHost: game.example\r\n" + more + "\r\n";
  }
  static std::string Post(const std::string& path, const std::string& body,
                          const std::string& more = "") {
    return "POST " + path +
           " HTTP/1.1\r\nHost: game.example\r\nContent-Type: application/json\r\n" +
           "Content-Length: " + std::to_string(body.size()) + "\r\n" + more + "\r\n" + body;
  }
  static std::string As(const std::string& token) {
    return "Authorization: Bearer " + token + "\r\n";
  }

  // Read by Start().
  PublicPortOptions options_ = {.listen = "0.0.0.0:8080", .plain = true, .hosts = {"game.example"}};
  HttpOptions http_options_ = {.hosts = {"game.example"}};
  std::map<std::string, std::vector<std::string>> roles_;
  Registry registry_;
  std::unique_ptr<sim::Cluster> cluster_;
  std::set<std::string> machines_;
};

}  // namespace troupe
