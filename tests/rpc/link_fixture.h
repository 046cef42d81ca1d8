// LinkTest: a test fixture with two simulated machines. One of them accepts links. Both ends of a
// link record what they receive.
#pragma once

#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "troupe/rpc/link.h"
#include "troupe/rpc/link_pool.h"
#include "troupe/rpc/link_rpc.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/sim_world.h"

namespace troupe {

inline constexpr uint16_t kTestKind = 79;

inline Introduction Of(std::string node, uint64_t nonce) {
  Introduction out;
  out.node = std::move(node);
  out.nonce = {nonce, nonce};
  return out;
}

// Records the frames and the end of a link.
class Recorder final : public Link::Receiver {
 public:
  void OnFrame(Link& link, Frame& frame) override {
    if (frame.kind() == wire::KIND_RPC && !ignores_rpc) return link.rpc().Take(frame);
    if (frame.kind() == wire::KIND_RPC) return;
    sizes.push_back(frame.payload().size());
    transits.push_back(frame.transit());
    names.push_back(frame.header<wire::Refusal>().getDetail().cStr());
  }
  void OnEnd(Link&, LinkEnd how, std::string text) override {
    end = how;
    detail = std::move(text);
  }
  bool ignores_rpc = false;
  std::vector<size_t> sizes;
  std::vector<std::string> names;
  std::vector<absl::Duration> transits;
  std::optional<LinkEnd> end;
  std::string detail;
};

class LinkTest : public ::testing::Test {
 protected:
  LinkTest()
      : world_(1), server_(world_.AddMachine("server")), client_(world_.AddMachine("client")) {
    listener_ = std::move(server_.control().network().Listen(Address())).value();
    tasks_ = AcceptLoop().eagerlyEvaluate([](kj::Exception&&) {});
  }
  ~LinkTest() noexcept override {}
  std::string Address() { return absl::StrCat(world_.Ip("server"), ":7100"); }

  kj::Promise<void> AcceptLoop() {
    return listener_->Accept().then([this](Accepted&& accepted) {
      auto& host = server_.control();
      auto& stream = *accepted.stream;
      accepting_ =
          ReadGreeting(host, stream)
              .then([this, &host, stream = kj::mv(accepted.stream)](Greeting&& greeting) mutable {
                greeting_ = greeting;
                KJ_REQUIRE(greeting.kind == Greeting::Kind::kTroupe, "another protocol");
                return AcceptLink(host, kj::mv(stream), ours_, [](const Introduction&) {
                  return std::optional<RefusalReason>();
                });
              })
              .then([this](kj::Own<Link> link) {
                accepted_ = kj::mv(link);
                accepted_->Start(at_server_);
              })
              .eagerlyEvaluate([this](kj::Exception&& e) { refused_ = Words(e); });
      return AcceptLoop();
    });
  }

  DialedLink Dial(Introduction introduction) {
    std::optional<DialedLink> result;
    auto dialing = DialLink(client_.control(), Address(), LinkKind::kData, 3,
                            std::move(introduction), absl::Seconds(2))
                       .then([&](DialedLink&& dialed) { result.emplace(kj::mv(dialed)); })
                       .eagerlyEvaluate(nullptr);
    EXPECT_TRUE(world_.RunUntil([&] { return result.has_value(); }, absl::Seconds(10)));
    world_.RunFor(absl::Milliseconds(20));
    return kj::mv(*result);
  }
  void SendFrame(Link& link, const std::string& name, size_t payload_words) {
    capnp::MallocMessageBuilder message;
    message.initRoot<wire::Refusal>().setDetail(name.c_str());
    auto payload = kj::heapArray<capnp::word>(payload_words);
    std::memset(static_cast<void*>(payload.begin()), 7, payload_words * sizeof(capnp::word));
    link.stream().Send(kTestKind, message, payload);
  }

  SimWorld world_;
  Machine& server_;
  Machine& client_;
  Introduction ours_ = Of("server", 1);
  kj::Own<Listener> listener_;
  Recorder at_server_;
  std::optional<Greeting> greeting_;
  std::string refused_;
  kj::Own<Link> accepted_;
  kj::Promise<void> accepting_ = nullptr;
  kj::Promise<void> tasks_ = nullptr;
};

class PoolWatcher final : public LinkPool::Watcher {
 public:
  void OnLinkUp(const std::string&, Link&) override { ++ups; }
  void OnLinkFrame(const std::string&, Link&, Frame&) override {}
  void OnLinkDown(const std::string&, const LinkLoss& loss) override { losses.push_back(loss); }
  int ups = 0;
  std::vector<LinkLoss> losses;
};

}  // namespace troupe
