#include "troupe/queries/shard/expiry.h"

#include <algorithm>
#include <vector>

#include "troupe/membership/map/restoration.h"
#include "troupe/queries/shard/shard_scans.h"
#include "troupe/queries/shard/shard_walk.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/cluster_clock.h"

namespace troupe {
namespace {

constexpr size_t kExpiredAtOnce = 64;  // Each takes some microseconds.

}  // namespace

Expiry::Expiry(WorkerSelf& self, LocalShards& local_shards)
    : self_(self), local_shards_(local_shards) {
  for (const auto& [id, type] : self.registry.types()) {
    if (!type.options.expire_after) continue;
    next_walks_[id] = absl::InfinitePast();
    gaps_.try_emplace(id, id, *type.options.expire_after);
  }
}

void Expiry::Tick(absl::Time now) {
  if (next_walks_.empty() || self_.map == nullptr) return;
  for (auto& [type, gaps] : gaps_) gaps.Tick(now, *self_.map, local_shards_);
  if (!ClusterClock::Of(self_.host).MayExpire()) {
    // Each type gets a walk as soon as the time is certain again.
    for (auto& [type, next] : next_walks_) {
      if (next != absl::InfiniteFuture()) next = now;
    }
    return;
  }
  for (auto& entry : next_walks_) {
    absl::Time& next = entry.second;
    if (now < next) continue;
    next = absl::InfiniteFuture();
    const ActorType& type = *self_.registry.Find(entry.first);
    const absl::Time again = now + std::min(*type.options.expire_after / 16, absl::Minutes(10));
    const auto step = [this, &type](ServingShard& shard, const ActorId& from) {
      return Step(type, shard, from);
    };
    self_.tasks.add(kj::evalNow([&] { return WalkShards(self_.host.timer(), local_shards_, step); })
                        .then([&next, again] { next = again; },
                              [this, &next, again](kj::Exception&& e) {
                                next = again;
                                self_.host.log().Error("expiry failed", {{"error", Words(e)}});
                              }));
  }
}

kj::Promise<std::optional<ActorId>> Expiry::Step(const ActorType& type, ServingShard& shard,
                                                 const ActorId& from) {
  const IdRange rest{{type.id, from.key}, {type.id + 1, ""}};
  auto next = kj::newPromiseAndFulfiller<std::optional<ActorId>>();
  shard.cold.Read(
      {{rest}, kReadBytesAtOnce},
      [this, &type, &shard, rest, walk = kj::mv(next.fulfiller)](const ActorId& end) mutable {
        walk->fulfill(Expire(type, shard, {rest.first, std::min(end, rest.end)}));
      });
  // The shard has stopped serving.
  return next.promise.catch_([](kj::Exception&&) { return std::optional<ActorId>(); });
}

// Returns where to go on.
std::optional<ActorId> Expiry::Expire(const ActorType& type, ServingShard& shard,
                                      const IdRange& range) {
  if (!shard.MayChange() || !ClusterClock::Of(self_.host).MayExpire()) return std::nullopt;
  // The stored time of the last call may be too early by the pause between walks, a sixteenth, and
  // a short gap. After a longer gap, each actor may have been read until its end.
  WriteGaps& gaps = gaps_.at(type.id);
  const absl::Time last_use_unstored = gaps.LastEnd(shard);
  const absl::Time too_old =
      shard.worker.WallNow() - *type.options.expire_after * 9 / 8 - gaps.tolerated();
  const Restoration restoration = Restoration::Of(*self_.map);
  std::optional<ActorId> next;
  if (range.end.type == type.id) next = range.end;
  std::vector<ActorId> expired, undated;
  size_t looked_at = 0;
  shard.commits.store().Scan(range, [&](const ActorId& id, const StoredActor& stored) {
    if (++looked_at > kScannedAtOnce || expired.size() + undated.size() == kExpiredAtOnce) {
      next = id;
      return false;
    }
    const BooksSummary books = BooksSummary::Of(stored.books);
    const bool dated = books.life == *type.options.expire_after;
    if (Activation* active = shard.activations().Find(id)) {
      active->NoteUse();
    } else if (SizeOfRow(stored.state) > 0 &&
               (!dated || std::max(restoration.LastUse(books.used), last_use_unstored) < too_old) &&
               !books.MustRun() && books.agenda.wake.never()) {
      (dated ? expired : undated).push_back(id);
    }
    return true;
  });
  for (const ActorId& id : expired) {
    if (!shard.cold.IsInUse(id)) shard.Activate(id, [](Activation& actor) { actor.Expire(); });
  }
  // These were stored before their type had this value of the option. Their time begins now.
  for (const ActorId& id : undated)
    shard.Activate(id, [this](Activation& actor) { actor.RetireIfIdle(self_.Now()); });
  return next;
}

}  // namespace troupe
