#include "troupe/actors/shard/shard_storage.h"

#include <utility>
#include <vector>

namespace troupe {
namespace {

constexpr absl::Duration kTidyEvery = absl::Seconds(1);
// All shards are due in the same tick, and calls would wait for all their checkpoints. So a shard
// leaves its own to a later tick if this one has lasted long already.
constexpr absl::Duration kTidyingInTickMax = absl::Milliseconds(3);
constexpr absl::Duration kTidyPutOffMax = absl::Seconds(2);
// For each such amount of a node's memory, the shards of a durable shard set may together keep one
// idle object. Further idle objects stay only briefly. Otherwise the objects of actors that are
// called only once would keep the node short of memory for ever.
constexpr uint64_t kMemoryPerIdleObject = 32 << 10;

}  // namespace

ShardStorage::ShardStorage(Clock& clock, ActivationWorker& worker, ShardDisk& disk, Owner& owner,
                           ShardReplica& replica, const ReplicaOptions& options,
                           const Activations& activations, const NextBatch& next_batch)
    : clock_(clock),
      worker_(worker),
      disk_(disk),
      owner_(owner),
      replica_(replica),
      activations_(activations),
      next_batch_(next_batch),
      durable_(options.durable),
      index_(worker.registry()),
      cold_(*this, clock, worker.memory(), replica.store(), index_) {
  if (!durable_) return;
  auto begin = [this](RestoredReplica&& restored) { Begin(std::move(restored)); };
  restore_ = disk.Restore(replica.shard(), kj::mv(begin)).eagerlyEvaluate(nullptr);
}

void ShardStorage::Begin(RestoredReplica restored) {
  const ShardId shard = replica_.shard();
  // Data of an older lineage are void: since they were written, the shard was lost and has started
  // again empty (P3.1).
  if (restored.lineage != 0 && restored.lineage != worker_.map().shards[shard].lineage) {
    disk_.Erase(shard);
    restored = {};
  }
  restoring_ = false;
  replica_.Restore(clock_.Now(), std::move(restored));
  owner_.OnRestored();
}

size_t ShardStorage::CountActors() const {
  const ActorStore& store = replica_.store();
  return store.partial() ? ShardSummary::Of(store).actors : store.size_without_rows();
}

// ---- Writing and reading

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
  Evict();
}

OwnedRead ShardStorage::BeginRead(DiskRead read, PendingRead::Then then) {
  OwnedRead pending;
  owner_.Do([&](auto& out) {
    pending = replica_.Read(clock_.Now(), std::move(read), std::move(then), out);
  });
  return pending;
}

void ShardStorage::OnRead(uint64_t number, const ReadImages& read) {
  owner_.Do([&](auto& out) { replica_.OnRead(clock_.Now(), number, read, out); });
  owner_.OnDiskDone();
  Evict();
}

void ShardStorage::Checkpoint(absl::Time now) {
  owner_.Do([&](auto& out) { replica_.Checkpoint(now, out); });
}

void ShardStorage::Tick(absl::Time now) {
  if (!durable_ || restoring_) return;
  cold_.Tick();
  Evict();
  const auto tick_is_long = [&] {
    return now < next_tidy_ + kTidyPutOffMax && clock_.Now() > now + kTidyingInTickMax;
  };
  waits_to_tidy_ = now >= next_tidy_ && (disk_.WritesManyImages() || tick_is_long());
  if (now < next_tidy_ || waits_to_tidy_) return;
  next_tidy_ = now + kTidyEvery;
  owner_.Do([&](auto& out) { replica_.Tidy(now, out); });
}

// ---- The actors in the memory of a primary

size_t ShardStorage::IdleObjectsMax() const {
  const uint64_t memory = worker_.memory().budget().limit_bytes();
  if (!durable_ || memory == 0) return SIZE_MAX;
  const ClusterState& map = worker_.map();
  return memory / kMemoryPerIdleObject / map.roles[map.RoleOf(replica_.shard())].shards;
}

void ShardStorage::Start(std::function<void()> then) {
  const auto end = [this, then = std::move(then)] {
    starting_ = false;
    then();
  };
  if (!replica_.store().partial()) return end();
  starting_ = true;
  const IdRange rows = IdRange::WakeRows(WakeRowId::kAtStart, WakeRowId::kListed);
  cold_.Read({{rows}}, [this, rows, end](const ActorId&) {
    std::vector<ActorId> actors;
    replica_.store().Scan(rows, [&actors](const ActorId& row, const StoredActor&) {
      actors.emplace_back(OwnerOf(row));
      return true;
    });
    // A load may end at once. The extra count keeps `end` from running before all have begun.
    const auto left = std::make_shared<size_t>(actors.size() + 1);
    const auto count = [left, end] {
      if (--*left == 0) end();
    };
    for (const ActorId& actor : actors) cold_.Load(actor, [count] { count(); });
    count();
  });
}

void ShardStorage::Stop() {
  cold_.Clear();
  starting_ = false;
  ReleaseAll();
}

bool ShardStorage::Release(const ActorId& actor) {
  const StoredActor* stored = replica_.store().Find(actor);
  if (stored == nullptr) return false;
  replica_.Release(IdRange::Only(actor));
  for (const IdRange& range : index_.RangesOf(actor, stored->books)) replica_.Release(range);
  return true;
}

void ShardStorage::ReleaseAll() {
  if (durable_) replica_.Release({});
}

// A staged change may belong to an actor that is not in use any more. The next batch compares that
// change with the actor's entries in the store, so nothing is evicted before that batch is made.
void ShardStorage::Evict() {
  if (starting_ || !next_batch_.staged.empty()) return;
  replica_.Evict(
      [this](ActorView entry) { return IsInUse(OwnerOf(entry)) && !cold_.NeedsNoMemory(entry); });
}

}  // namespace troupe
