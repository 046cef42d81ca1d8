// LocalShard: reads a durable replica from its disk, and lets what is not in use leave memory
// (P3.29).
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/shard/local_shard.h"

namespace troupe {
namespace {

constexpr absl::Duration kTidyEvery = absl::Seconds(1);
// The shards of a durable set may keep one idle object for so much of a node's memory, and further
// ones only briefly. Otherwise the objects of actors that are called once would keep memory low for
// ever.
constexpr uint64_t kMemoryPerIdleObject = 32 << 10;

}  // namespace

void LocalShard::Begin(RestoredReplica restored) {
  // The shard has lost its state since these data were written, and has restarted empty (P3.1).
  if (restored.lineage != 0 && restored.lineage != owner_.map().shards[shard_].lineage) {
    owner_.disk().Erase(shard_);
    restored = {};
  }
  restoring_ = false;
  replica_.Restore(host_.clock().Now(), std::move(restored));
  OnMap(owner_.map());
}

void LocalShard::OnWritten(absl::Time now, uint64_t number) {
  Do([&](auto& out) { replica_.OnWritten(now, number, out); });
  if (!replica_.steady()) owner_.Touch(shard_);
  Evict();
}

void LocalShard::Checkpoint(absl::Time now) {
  Do([&](auto& out) { replica_.Checkpoint(now, out); });
}

// A shard that has enough replicas with room goes on without the others when their disks are full.
std::string LocalShard::WhyDisksAreLow() const {
  const ShardView& view = replica_.view();
  std::vector<std::string> low;
  for (const ReplicaId replica : view.entry.isr) {
    const NodeEntry* node = owner_.map().FindBoot(replica);
    if (node != nullptr && node->disk_is_low) low.push_back(node->name);
  }
  if (low.empty() || view.entry.isr.size() - low.size() >= view.min_isr) return "";
  return absl::StrCat("the disk is nearly full on ", absl::StrJoin(low, ", "),
                      ", so actors cannot grow; erase actors, add nodes, or enlarge the disks");
}

void LocalShard::OnRead(uint64_t number, const ReadImages& read) {
  Do([&](auto& out) { replica_.OnRead(host_.clock().Now(), number, read, out); });
  if (!replica_.steady()) owner_.Touch(shard_);
  Evict();
}

void LocalShard::TickDisk(absl::Time now) {
  Evict();
  waits_to_tidy_ = now >= next_tidy_ && owner_.disk().WritesManyImages();
  if (now < next_tidy_ || waits_to_tidy_) return;
  next_tidy_ = now + kTidyEvery;
  Do([&](auto& out) { replica_.Tidy(now, out); });
}

size_t LocalShard::stored_actors() const {
  return store().partial() ? ShardSummary::Of(store()).actors : store().size_without_rows();
}

// ---- What stays in memory

bool LocalShard::IsInUse(ActorView actor) const {
  return activations_.Find(actor) != nullptr || cold_.IsLoading(actor);
}

size_t LocalShard::IdleObjectsMax() const {
  const uint64_t memory = owner_.memory().budget().limit_bytes();
  if (!durable_ || memory == 0) return SIZE_MAX;
  const ClusterState& map = owner_.map();
  return memory / kMemoryPerIdleObject / map.roles[map.RoleOf(shard_)].shards;
}

void LocalShard::Release(const ActorId& actor) {
  const StoredActor* stored = store().Find(actor);
  if (stored == nullptr) return;
  replica_.Release(IdRange::Only(actor));
  for (const IdRange& range : index_.RangesOf(actor, stored->books)) replica_.Release(range);
  owner_.MarkDue(shard_);
}

void LocalShard::Evict() {
  if (starting_ || !next_batch.staged.empty()) return;
  replica_.Evict([this](ActorView owner) { return IsInUse(owner); });
}

// ---- The actors that run without a call

void LocalShard::StartActors() {
  if (!store().partial()) return StartLoaded();
  starting_ = true;
  const IdRange rows = IdRange::WakeRows(WakeRowId::kAtStart, WakeRowId::kListed);
  cold_.Read({{rows}}, [this, rows](const ActorId&) {
    std::vector<ActorId> actors;
    store().Scan(rows, [&actors](const ActorId& row, const StoredActor&) {
      actors.emplace_back(OwnerOf(row));
      return true;
    });
    const auto left = std::make_shared<size_t>(actors.size() + 1);
    const auto count = [this, left] {
      if (--*left == 0) StartLoaded();
    };
    for (const ActorId& actor : actors) cold_.Load(actor, [count] { count(); });
    count();
  });
}

}  // namespace troupe
