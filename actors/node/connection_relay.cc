#include "troupe/actors/node/connection_relay.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "troupe/actors/node/public_files.h"
#include "troupe/rpc/route.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// Each connection has two buffers, so all together take at most 64 MB.
constexpr size_t kPassedMax = 1024;
constexpr size_t kPassedBufferBytes = 32 << 10;
// The rate of dials is limited, because a closed connection keeps its port for a minute, and this
// node needs ports for its own links.
constexpr absl::Duration kTimePerDial = absl::Milliseconds(10);
constexpr absl::Duration kMemberDialLimit = absl::Seconds(1);  // The client waits twice as long.
// A member closes a silent connection sooner than this. So this limit ends only connections whose
// two ends have both vanished.
constexpr absl::Duration kPassedIdleLimit = absl::Minutes(2);
constexpr absl::Duration kLastBytesLimit = absl::Seconds(5);  // After one side has closed.

// Passes the bytes of two streams to each other.
class Splice {
 public:
  Splice(kj::Timer& timer, kj::Own<kj::AsyncIoStream> a, kj::Own<kj::AsyncIoStream> b)
      : timer_(timer), a_(kj::mv(a)), b_(kj::mv(b)) {}

  kj::Promise<void> Run() {
    return Pass(*a_, *b_)
        .AsPromise()
        .exclusiveJoin(Pass(*b_, *a_).AsPromise())
        .exclusiveJoin(AwaitIdle().AsPromise())
        .catch_([](kj::Exception&&) {});  // Both ends see that their connection has ended.
  }

 private:
  Task<void> Pass(kj::AsyncIoStream& from, kj::AsyncIoStream& to) {
    auto buffer = kj::heapArray<kj::byte>(kPassedBufferBytes);
    while (true) {
      auto reading = from.tryRead(buffer.begin(), 1, buffer.size());
      const size_t size = co_await reading;
      if (size == 0) break;
      moved_ = true;
      auto writing = to.write(buffer.begin(), size);
      co_await writing;
      if (size < buffer.size()) continue;
      // A fast sender must not keep this loop from gossip and votes.
      auto others = timer_.afterDelay(0 * kj::SECONDS);
      co_await others;
    }
    to.shutdownWrite();
    if (std::exchange(half_closed_, true)) co_return;
    auto rest = timer_.afterDelay(ToKj(kLastBytesLimit));
    co_await rest;
  }

  Task<void> AwaitIdle() {
    while (std::exchange(moved_, false)) {
      auto pause = timer_.afterDelay(ToKj(kPassedIdleLimit));
      co_await pause;
    }
  }

  kj::Timer& timer_;
  kj::Own<kj::AsyncIoStream> a_, b_;
  bool moved_ = true;
  bool half_closed_ = false;
};

}  // namespace

Task<std::optional<Greeting>> ConnectionRelay::Answer(Accepted& client,
                                                      const Membership& membership,
                                                      kj::TaskSet& tasks) {
  RelayHandshake handshake(*client.stream);
  co_await handshake.Begin(host_, Side::kAccepted);
  const std::string wanted = co_await handshake.Hear();
  const std::string address = CountedPart(client.peer_address);
  open_.Add(address);
  auto counted = kj::defer([this, address] { open_.Remove(address); });
  auto dialing = DialMember(client, wanted, membership);
  auto member = co_await dialing;
  const bool connected = member.outcome == DialOutcome::kConnected;
  const std::string refusal =
      connected ? "" : absl::StrCat("node ", membership.Introduce().node, " ", member.detail);
  auto answering = handshake.Say(refusal);
  co_await answering;
  if (!connected) co_await Fail(Failed(refusal));

  auto reading = ReadGreeting(host_, *client.stream);
  const Greeting greeting = co_await reading;
  // Refuse a request for another relay, because one connection could otherwise take all places by
  // going from relay to relay.
  if (greeting.kind != Greeting::Kind::kTroupe || greeting.link_kind == LinkKind::kRelay) {
    co_await Fail(Failed("a relay passes on only links and bulk connections"));
  }
  if (member.stream.get() == nullptr) co_return greeting;
  const Preamble preamble = MakePreamble(greeting.link_kind, greeting.worker, greeting.encrypted);
  auto writing = member.stream->write(preamble.bytes, sizeof preamble.bytes);
  co_await writing;
  auto splice = kj::heap<Splice>(host_.timer(), kj::mv(client.stream), kj::mv(member.stream));
  auto running = splice->Run();
  tasks.add(running.attach(kj::mv(splice), kj::mv(counted)));
  co_return std::nullopt;
}

// Allows bursts of kPassedMax dials. The last quarter of a burst is reserved for addresses that
// have had few dials.
bool ConnectionRelay::MayDialFor(const std::string& address) {
  constexpr size_t kFewDials = 64;
  const absl::Duration burst = kPassedMax * kTimePerDial;
  const absl::Time now = host_.clock().Now();
  if (now > dials_counted_ + burst) {
    dials_counted_ = now;
    dials_of_ = {};
  }
  dials_paid_ = std::max(dials_paid_, now - burst);
  return dials_paid_ <= (dials_of_.Of(address) < kFewDials ? now : now - burst / 4);
}

// The result is connected and has no stream if this node itself is wanted.
kj::Promise<Dialed> ConnectionRelay::DialMember(const Accepted& client, const std::string& wanted,
                                                const Membership& membership) {
  const auto refuse = [](std::string why) {
    return Dialed{DialOutcome::kUnreachable, {}, std::move(why)};
  };
  const SharedMap map = membership.map();
  absl::string_view name = wanted;
  if (map == nullptr || !absl::ConsumePrefix(&name, map->cluster.ToString() + "/")) {
    return refuse("is not in the client's cluster");
  }
  if (name == membership.Introduce().node) return Dialed{DialOutcome::kConnected, {}, ""};
  const NodeEntry* node = map->FindNode(std::string(name));
  if (node == nullptr || node->state == NodeState::kLeft || node->addresses.empty()) {
    return refuse("knows no such member");
  }
  const size_t most = std::min(kPassedMax, workers_.memory().ConnectionsMax());
  const std::string address = CountedPart(client.peer_address);
  if (!MayDialFor(address) || open_.total() > most || open_.Of(address) > MostOfOneAddress(most)) {
    return refuse("passes on too many connections; let clients reach the nodes directly");
  }
  const auto why = host_.services().Get<PublicFiles>(host_).WhyShort(
      workers_.files(), FileBudget::DescriptorOf(*client.stream));
  if (!why.empty()) return refuse(why);
  dials_paid_ += kTimePerDial;
  dials_of_.Add(address);
  return host_.network().Dial(node->addresses.front(), kMemberDialLimit).then([](Dialed&& dialed) {
    dialed.detail.insert(0, "cannot reach it either: ");
    return kj::mv(dialed);
  });
}

}  // namespace troupe
