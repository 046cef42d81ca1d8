#include "troupe/actors/shard/shard_storage.h"

#include <utility>

namespace troupe {
namespace {

constexpr absl::Duration kTidyEvery = absl::Seconds(1);
// All shards are due in the same tick, and calls would wait for all their checkpoints. So a shard
// leaves its own to a later tick if this one has lasted long already.
constexpr absl::Duration kTidyingInTickMax = absl::Milliseconds(3);
constexpr absl::Duration kTidyPutOffMax = absl::Seconds(2);

}  // namespace

ShardStorage::ShardStorage(Clock& clock, const SharedMap& map, ShardDisk& disk, Owner& owner,
                           ShardReplica& replica)
    : clock_(clock),
      map_(map),
      disk_(disk),
      owner_(owner),
      replica_(replica),
      durable_(replica.state().options.durable) {
  if (!durable_) return;
  auto begin = [this](RestoredReplica&& restored) { Begin(std::move(restored)); };
  restore_ = disk.Restore(replica.shard(), kj::mv(begin)).eagerlyEvaluate(nullptr);
}

void ShardStorage::Begin(RestoredReplica restored) {
  const ShardId shard = replica_.shard();
  // Data of an older lineage are void: since they were written, the shard was lost and has started
  // again empty (P3.1).
  if (restored.lineage != 0 && restored.lineage != map_->shards[shard].lineage) {
    disk_.Erase(shard);
    restored = {};
  }
  restoring_ = false;
  replica_.Restore(clock_.Now(), std::move(restored));
  owner_.OnRestored();
}

void ShardStorage::Perform(ReplicaEffects& effects) {
  for (const auto& write : effects.write) disk_.Write(replica_.shard(), write);
  for (DiskRead& read : effects.read) {
    auto then = [storage = std::weak_ptr(alive_), number = read.number](const ReadImages& done) {
      if (const auto alive = storage.lock()) (*alive)->OnRead(number, done);
    };
    disk_.Read(replica_.shard(), std::move(read), kj::mv(then));
  }
}

void ShardStorage::OnWritten(absl::Time now, uint64_t number) {
  owner_.Do([&](auto& out) { replica_.OnWritten(now, number, out); });
  owner_.OnDiskDone();
}

void ShardStorage::OnRead(uint64_t number, const ReadImages& read) {
  owner_.Do([&](auto& out) { replica_.OnRead(clock_.Now(), number, read, out); });
  owner_.OnDiskDone();
}

void ShardStorage::Checkpoint(absl::Time now) {
  owner_.Do([&](auto& out) { replica_.Checkpoint(now, out); });
}

void ShardStorage::Tidy(absl::Time now) {
  const auto tick_is_long = [&] {
    return now < next_tidy_ + kTidyPutOffMax && clock_.Now() > now + kTidyingInTickMax;
  };
  waits_to_tidy_ = now >= next_tidy_ && (disk_.WritesManyImages() || tick_is_long());
  if (now < next_tidy_ || waits_to_tidy_) return;
  next_tidy_ = now + kTidyEvery;
  owner_.Do([&](auto& out) { replica_.Tidy(now, out); });
}

}  // namespace troupe
