// Node::Impl: the orderly shutdown of a node (docs/protocol.md P2.13).
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/node/node_impl.h"
#include "troupe/membership/map/placement.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kDrainAskLimit = absl::Seconds(2);
constexpr absl::Duration kMovePoll = absl::Milliseconds(20);
// So much of the time of a stop is kept for telling the cluster that the node is down.
constexpr absl::Duration kLastWords = absl::Seconds(1);
constexpr absl::Duration kRemovalPatience = absl::Seconds(20);  // For modules and the voters.

// How many shards a draining node still has to hand over. All are 0 if the cluster has no other
// node.
struct StillHeld {
  size_t movable = 0;  // Their primary is on this node, and could move to another one.
  size_t needed = 0;   // They have too few other copies, and are getting more.
  size_t last = 0;     // They would be lost without this node.
};

// How many in-sync copies on other nodes a shard must have before this node goes.
enum class Others : uint8_t { kAny, kEnoughToAnswer, kWhole };

StillHeld FindStillHeld(const Membership& membership, Boot boot, Others others) {
  StillHeld held;
  if (membership.IsAlone()) return held;
  const SharedMap map = membership.map();
  const Copies copies(*map);
  const std::vector<size_t> possible = CopiesWanted(*map, copies);
  for (ShardId id = 0; id < map->shards.size(); ++id) {
    const ShardEntry& entry = map->shards[id];
    const size_t up = std::ranges::count_if(
        entry.isr, [&](CopyId copy) { return copy != boot && copies.IsUp(copy); });
    const size_t can_have = possible[map->RoleOf(id)];
    const size_t due = others == Others::kWhole ? can_have : map->min_isr(id);
    const bool comes_back = others == Others::kEnoughToAnswer && map->IsDurable(id);
    held.movable += entry.primary == boot && up > 0;
    held.needed +=
        others != Others::kAny && Contains(entry.isr, boot) && up < due && due <= can_have;
    held.last += !comes_back && IsLastCopy(entry, copies, boot);
  }
  return held;
}

}  // namespace

// Waits until other nodes have taken over the shards of this node. After the deadline, continues to
// wait only if shards would be lost without this node.
Task<void> Node::Impl::HandOver(Departure departure, absl::Time deadline) {
  auto& host = machine_.control();
  const bool stops = departure == Departure::kStop;
  const Others others = stops                            ? Others::kEnoughToAnswer
                        : departure == Departure::kLeave ? Others::kAny
                                                         : Others::kWhole;
  for (;;) {
    // An exclusion and a comeback make the node UP again.
    if (membership_->map()->IsUp(boot_) && !membership_->IsStranded()) {
      const auto limit = std::clamp(deadline - host.clock().Now(), kMovePoll, kDrainAskLimit);
      auto asked = membership_->Submit(troupe::Drain{options_.membership.node, boot_, stops}, limit)
                       .catch_([&host](kj::Exception&& e) {
                         host.log().Info("drain is not recorded yet", {{"reason", Words(e)}});
                       });
      co_await asked;
    }
    const StillHeld held = FindStillHeld(*membership_, boot_, others);
    if (held.last + held.movable + held.needed == 0) co_return;
    if (host.clock().Now() > deadline || (stops && membership_->IsStranded())) {
      if (held.last == 0) {
        host.log().Warning("ending before all shards are handed over",
                           {{"left", std::max(held.movable, held.needed)}});
        co_return;
      }
      membership_->SayStays(
          absl::StrCat("no other node has a copy yet of ", held.last, " of its shards"));
    }
    mover_.MoveNow();
    co_await host.timer().afterDelay(ToKj(kMovePoll));
  }
}

Task<void> Node::Impl::Depart(Departure departure, absl::Time deadline) {
  auto& host = machine_.control();
  const auto time_left = [&] { return std::max(deadline - host.clock().Now(), {}); };
  const bool stops = departure == Departure::kStop;
  const absl::Duration kept = stops ? std::min(kLastWords, time_left() / 4) : absl::ZeroDuration();
  host.log().Info("draining", {{"shards", primaries()}});
  co_await HandOver(departure, deadline - kept);
  deadline =
      std::min(deadline, departure == Departure::kRemoval ? host.clock().Now() + kRemovalPatience
                                                          : absl::InfiniteFuture());
  kj::Vector<kj::Promise<void>> drains;
  for (const auto& extension : extensions_) drains.add(extension->Drain());
  auto drained =
      kj::joinPromises(drains.releaseAsArray())
          .exclusiveJoin(host.timer().afterDelay(ToKj(std::max(time_left() - kept, {}))));
  co_await drained;
  auto gone = stops ? membership_->Stop(time_left()) : membership_->Leave(time_left());
  co_await gone;
  departed_ = true;
  host.log().Info(stops ? "stopped: the cluster expects this node back" : "left the cluster");
}

// A request to register cannot be taken back, and others may need this node's vote in order to end.
// So a process that is joining tries to finish that first.
Task<void> Node::Impl::End(Departure departure, absl::Duration limit) {
  auto& host = machine_.control();
  draining_ = true;
  removal_ = nullptr;
  const absl::Time began = host.clock().Now();
  while (boot_ == 0 && membership_->map() && host.clock().Now() < began + kDrainAskLimit)
    co_await host.timer().afterDelay(ToKj(kMovePoll));
  if (boot_ == 0 || !membership_->map()) co_return;
  if (!departed_) co_await Depart(departure, began + limit);
  if (disk_ != nullptr) {
    auto noted = disk_->NoteEndOfLog().AsPromise().exclusiveJoin(
        host.timer().afterDelay(ToKj(kDrainAskLimit)));
    co_await noted;
  }
  workers_.Stop();  // Nothing is awaited after this, because the node's tasks use the workers.
}

// A removed node idles instead of ending, because whoever runs it would start it again, and it
// would join anew.
void Node::Impl::LeaveIfRemoved(const ClusterState& map) {
  const NodeEntry* self = map.FindBoot(boot_);
  if (draining_ || self == nullptr || self->state != NodeState::kDraining) return;
  draining_ = true;
  machine_.control().log().Info("an operator removes this node: it hands over all that it has");
  removal_ = kj::evalLater(
                 [this] { return Depart(Departure::kRemoval, absl::InfiniteFuture()).AsPromise(); })
                 .then([this] {
                   membership_->SetNotice("this node was removed from the cluster: stop it");
                   machine_.control().log().Info(membership_->notice());
                 })
                 .eagerlyEvaluate([this](kj::Exception&& e) {
                   outcome_.Fail(absl::StrCat("leaving the cluster failed: ", Words(e)));
                 });
}

}  // namespace troupe
