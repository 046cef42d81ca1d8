#include "troupe/compute/blobs/blob_repair.h"

#include <algorithm>

#include "troupe/compute/blobs/blob_placement.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// Nodes often come and go together. The repair waits this long after the first change.
constexpr absl::Duration kBlobRepairDelay = absl::Milliseconds(200);
constexpr absl::Duration kBlobRoundPause = absl::Milliseconds(50);
constexpr absl::Duration kBlobDrainWarnAfter = absl::Seconds(5);
// The node offers all its replicas this often even if the map does not change, because a full disk
// may have room again.
constexpr absl::Duration kBlobOfferAllEvery = absl::Minutes(10);
// The repair asks this many extra nodes, which are not meant to store the blob, whether the blob
// was erased. The nodes that are meant to store it may all have missed the erasure, because they
// were down or joined later.
constexpr size_t kBlobWitnesses = 2;

Task<BlobVerdict> OfferBlobs(BlobWire& wire, const std::vector<BlobOffer>& offers,
                             std::vector<BlobAnswer>& answers) {
  BlobRequest request{.kind = BlobRequest::Kind::kOffer, .size = offers.size()};
  auto writing = wire.Write(BlobMessageBytes(request), std::as_bytes(std::span(offers)));
  co_await writing;
  auto reading = wire.ReadVerdict();
  auto verdict = co_await reading;
  auto listing = wire.Read(std::as_writable_bytes(std::span(answers)));
  co_await listing;
  co_return verdict;
}

}  // namespace

BlobRepair::BlobRepair(BlobAccess& access)
    : access_(access),
      layout_(BlobLayoutOf(*access.map)),
      offer_all_at_(access.host.clock().Now() + kBlobOfferAllEvery),
      wakeup_(access.host.timer()) {}

void BlobRepair::Offer(Id128 id) {
  if (!open_.try_emplace(id).second) return;
  queue_.push_back(id);
  wakeup_.Wake();
}

void BlobRepair::OnPut(const BlobInfo& info, uint64_t layout) {
  const auto places = BlobPlaces(*access_.map, info.blob);
  const auto here = std::ranges::find(places, access_.boot, &NodeEntry::boot);
  if (layout != layout_ || here - places.begin() >= info.replicas) Offer(info.blob.id);
}

void BlobRepair::OnMap() {
  const uint64_t layout = BlobLayoutOf(*access_.map);
  if (std::exchange(layout_, layout) == layout) return;
  offer_all_at_ = std::min(offer_all_at_, access_.host.clock().Now() + kBlobRepairDelay);
  wakeup_.Wake();
}

void BlobRepair::OfferAll() {
  offer_all_at_ = access_.host.clock().Now() + kBlobOfferAllEvery;
  for (const auto& [id, replica] : access_.store->replicas()) Offer(id);
}

Task<void> BlobRepair::Drain() {
  access_.store->Close();
  OfferAll();
  absl::Time warn_at = access_.host.clock().Now() + kBlobDrainWarnAfter;
  while (!open_.empty()) {
    if (access_.host.clock().Now() > warn_at) {
      warn_at += kBlobDrainWarnAfter;
      access_.host.log().Warning("blobs are not handed over yet", {{"left", open_.size()}});
    }
    auto sleep = access_.host.timer().afterDelay(ToKj(kBlobRoundPause / 5));
    co_await sleep;
  }
}

Task<void> BlobRepair::RunForEver() {
  while (true) {
    if (offer_all_at_ <= access_.host.clock().Now()) OfferAll();
    if (queue_.empty()) {
      auto sleep = wakeup_.Sleep(offer_all_at_ - access_.host.clock().Now());
      co_await sleep;
      continue;
    }
    auto round = Round();
    const bool all_done = co_await round;
    auto pause = access_.host.timer().afterDelay(ToKj(kBlobRoundPause / (all_done ? 10 : 1)));
    co_await pause;
  }
}

// Takes a batch of this node's blobs from the queue, and offers each to the nodes that should store
// it. Returns true if no blob of the batch has to be offered again.
Task<bool> BlobRepair::Round() {
  const SharedMap map = access_.map;
  const bool was_closed = access_.store->closed();
  const bool down = !map->IsAlive(access_.boot);
  // This node is marked down, so no other node would fetch its blobs. If it
  // is also draining (its store is closed), keep them queued until it is a member again.
  if (down && was_closed) co_return false;
  std::deque<Case> cases;
  Targets by_node;
  for (size_t n = std::min<size_t>(queue_.size(), kBlobOffersMax); n > 0; --n, queue_.pop_front()) {
    const auto* replica = access_.store->Find(queue_.front());
    // Skip replicas that are gone or damaged. A node that is marked down skips
    // all replicas, and offers them when it is a member again.
    if (replica == nullptr || replica->damaged || down) {
      open_.erase(queue_.front());
      continue;
    }
    const auto unread_ms = absl::ToInt64Milliseconds(access_.host.clock().Now() - replica->read_at);
    Case& next = cases.emplace_back(
        Case{{replica->info, static_cast<uint64_t>(unread_ms)}, replica->announced_at});
    Plan(*map, next, by_node);
  }
  std::vector<Task<void>> steps;
  for (auto& [node, offered] : by_node) steps.push_back(Send(*node, offered, map->version));
  for (auto& step : steps) co_await step;
  steps.clear();

  bool all_done = true;
  const bool unchanged = map == access_.map && was_closed == access_.store->closed();
  for (const Case& done : cases) {
    const Id128 id = done.offer.info.blob.id;
    const bool spare = !done.belongs_here && done.confirmed == done.offer.info.replicas &&
                       !was_closed && map->IsUp(access_.boot);
    // This node drops its replica only if the nodes that keep the blob had the same map as this
    // node. Otherwise two nodes could each drop their replica because the other has one.
    if (!done.erased && (NeedsAnotherRound(done) || !unchanged || (spare && done.maps_differ))) {
      if (done.lacks_places && was_closed) open_.at(id).clear();  // Asks all nodes again.
      queue_.push_back(id);
      all_done = false;
      continue;
    }
    open_.erase(id);
    if (done.erased || spare) {
      steps.push_back(done.erased ? access_.store->Erase(id) : access_.store->Drop(id));
    }
  }
  for (auto& step : steps) co_await step;
  co_return all_done;
}

bool BlobRepair::NeedsAnotherRound(const Case& done) {
  const auto* replica = access_.store->Find(done.offer.info.blob.id);
  const bool read_meanwhile = replica != nullptr && replica->announced_at != done.announced_at;
  return done.confirmed < done.offers || read_meanwhile ||
         (done.lacks_places && access_.store->closed());
}

// Adds the nodes that get an offer of this replica to `targets`.
void BlobRepair::Plan(const ClusterState& map, Case& next, Targets& targets) {
  const BlobInfo& info = next.offer.info;
  const auto& refused = open_.at(info.blob.id);
  size_t places = 0;
  for (const NodeEntry* node : BlobPlaces(map, info.blob)) {
    const bool here = node->boot == access_.boot;
    if (here ? access_.store->closed() : std::ranges::count(refused, node->boot) > 0) continue;
    if (++places > info.replicas + kBlobWitnesses) break;
    const bool belongs = places <= info.replicas;
    next.belongs_here |= belongs && here;
    next.offers += belongs && !here;
    if (!here) targets[node].push_back({&next, !belongs});
  }
  next.lacks_places = places < info.replicas && !refused.empty();
}

Task<void> BlobRepair::Send(const NodeEntry& node, const std::vector<Target>& targets,
                            uint64_t map_version) {
  std::vector<BlobOffer> offers;
  for (const Target& target : targets) {
    offers.emplace_back(target.offered->offer).only_asks = target.only_asks;
  }
  std::vector<BlobAnswer> answers(offers.size());
  auto asking = access_.links.Ask(
      node, [&offers, &answers](BlobWire& wire) { return OfferBlobs(wire, offers, answers); });
  const auto verdict = co_await asking;
  if (verdict.answer != BlobAnswer::kYes) co_return;
  for (size_t i = 0; i < targets.size(); ++i) {
    Case& offered = *targets[i].offered;
    offered.erased |= answers[i] == BlobAnswer::kErased;
    if (targets[i].only_asks) continue;
    offered.confirmed += answers[i] == BlobAnswer::kYes;
    offered.maps_differ |= verdict.map_version != map_version;
    if (answers[i] == BlobAnswer::kRefused) open_.at(offers[i].info.blob.id).push_back(node.boot);
  }
}

}  // namespace troupe
