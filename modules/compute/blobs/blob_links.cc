#include "troupe/compute/blobs/blob_links.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/blobs/blob_placement.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kBlobWatchEvery = absl::Milliseconds(20);
constexpr absl::Duration kBlobLookForRouteEvery = absl::Milliseconds(1);
// A request fails if its node is silent for this long. The cluster map usually shows a dead node
// sooner, so this limit matters for a node that is alive but unreachable from here.
constexpr absl::Duration kBlobSilenceLimit = absl::Seconds(5);
constexpr absl::Duration kBlobAvoidFor = absl::Seconds(10);
// An idle connection is reused for at most this long, because the node closes it after 30 s.
constexpr absl::Duration kBlobIdleLimit = absl::Seconds(20);
constexpr size_t kBlobIdleMax = 256;
constexpr char kBlobNodeGone[] = "the node is no longer in the cluster";

Task<BlobVerdict> AskForVerdict(BlobWire& wire, BlobRequest request) {
  auto writing = wire.Write(BlobMessageBytes(request));
  co_await writing;
  auto reading = wire.ReadVerdict();
  auto verdict = co_await reading;
  co_return verdict;
}

}  // namespace

BlobLinks::BlobLinks(Client& client)
    : host_(ClientAccess(client).host()), map_(ClientAccess(client).map()), client_(&client) {}

Task<BlobVerdict> BlobLinks::Ask(const NodeEntry& node, BlobRequest request) {
  return Run(node, [request](BlobWire& wire) { return AskForVerdict(wire, request); });
}

Task<BlobVerdict> BlobLinks::Run(const NodeEntry& node, Talk talk) {
  const auto peer = PeerOf(node.boot);
  const uint64_t silences = peer->silences;
  auto entering = peer->connections.Enter();
  const auto connection = co_await entering;
  auto starting = requests_.Enter();
  const auto request = co_await starting;
  // Gives up if another request has found the node silent meanwhile. Otherwise each request in the
  // queue would wait for that node in turn.
  if (peer->silences != silences) co_return BlobVerdict{BlobAnswer::kLater, "the node is silent"};
  while (map_->IsAlive(node.boot)) {
    auto wire = TakeWire(node.boot);
    const bool was_idle = wire->is_open();
    auto talking =
        DialAndTalk(node, *wire, talk).AsPromise().exclusiveJoin(Watch(node.boot, *wire));
    auto outcome = co_await Settled(talking);
    const absl::Time now = host_.clock().Now();
    if (outcome.ok()) {
      if (wire->is_open()) idle_.push_back({node.boot, now, std::move(wire)});
      co_return std::move(outcome.value());
    }
    // The other idle connections to this node are probably broken too.
    std::erase_if(idle_, [&](const Idle& idle) { return idle.boot == node.boot; });
    const bool silent = outcome.error().getType() == kj::Exception::Type::OVERLOADED;
    if (was_idle && !silent) continue;  // A new connection may work.
    peer->failed_at = now;
    peer->silences += silent;
    co_return BlobVerdict{BlobAnswer::kLater, Words(outcome.error())};
  }
  co_return BlobVerdict{BlobAnswer::kLater, kBlobNodeGone};
}

Task<BlobVerdict> BlobLinks::DialAndTalk(const NodeEntry& node, BlobWire& wire, const Talk& talk) {
  if (!wire.is_open()) {
    if (node.addresses.empty()) co_await Fail(Disconnected("the node has no address"));
    // Only the hello of a link shows whether a route leads to the right node. Watch() ends this
    // wait.
    while (client_ != nullptr && !ClientAccess(*client_).RouteTo(node.name)) {
      auto sleep = host_.timer().afterDelay(ToKj(kBlobLookForRouteEvery));
      co_await sleep;
    }
    const Route route = client_ != nullptr ? *ClientAccess(*client_).RouteTo(node.name)
                                           : Route(node.addresses.front());
    auto dialing = DialBulk(host_, route, {.cluster = map_->cluster});
    auto connection = co_await dialing;
    wire.Open(kj::mv(connection));
  }
  auto talking = talk(wire);
  auto verdict = co_await talking;
  co_return verdict;
}

// Watches a running request. Rejects when the request should be abandoned. The error is OVERLOADED
// if the reason is that the node is silent.
Task<BlobVerdict> BlobLinks::Watch(Boot boot, BlobWire& wire) {
  const uint64_t read_before = wire.read_bytes();  // Not 0 if the connection was idle.
  while (true) {
    auto sleep = host_.timer().afterDelay(ToKj(kBlobWatchEvery));
    co_await sleep;
    if (!map_->IsAlive(boot)) co_await Fail(Disconnected(kBlobNodeGone));
    // The connection was reused, no answer has come, and TCP is retransmitting. A firewall may have
    // dropped the connection while it was idle. Dialing again is faster than waiting.
    if (read_before > 0 && wire.read_bytes() == read_before && wire.Repeats()) {
      co_await Fail(Disconnected("an idle connection no longer works"));
    }
    if (wire.IsStalled()) co_await Fail(Overloaded("the node's machine acknowledges no bytes"));
    // While the connection is still being dialed, use a shorter limit, which expires before the
    // timeout of DialBulk(). So an unanswered dial is reported as a silent node.
    if (wire.Silence(kBlobWatchEvery) >= kBlobSilenceLimit * (wire.is_open() ? 1 : 0.7)) {
      co_await Fail(Overloaded("the node is silent"));
    }
  }
}

std::shared_ptr<BlobLinks::Peer> BlobLinks::PeerOf(Boot boot) {
  if (const auto known = peers_.find(boot); known != peers_.end()) return known->second;
  if (peers_.size() > 2 * map_->nodes.size()) {
    std::erase_if(peers_, [&](const auto& peer) { return !map_->IsAlive(peer.first); });
  }
  return peers_[boot] = std::make_shared<Peer>();
}

std::unique_ptr<BlobWire> BlobLinks::TakeWire(Boot boot) {
  const absl::Time stale = host_.clock().Now() - kBlobIdleLimit;
  while (!idle_.empty() && (idle_.size() > kBlobIdleMax || idle_.front().since < stale)) {
    idle_.pop_front();
  }
  const auto newest = std::ranges::find(idle_.rbegin(), idle_.rend(), boot, &Idle::boot);
  if (newest == idle_.rend()) return std::make_unique<BlobWire>(host_);
  auto wire = std::move(newest->wire);
  idle_.erase(std::next(newest).base());
  return wire;
}

void BlobLinks::PreferAnswering(std::vector<const NodeEntry*>& nodes) const {
  const absl::Time lately = host_.clock().Now() - kBlobAvoidFor;
  std::ranges::stable_partition(nodes, [&](const NodeEntry* node) {
    const auto peer = peers_.find(node->boot);
    return peer == peers_.end() || peer->second->failed_at < lately;
  });
}

}  // namespace troupe
