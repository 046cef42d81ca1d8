#include "troupe/disk/redo/worker_redo.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/replication/copy_state.h"
#include "troupe/disk/redo/node_redo_log.h"
#include "troupe/membership/map/placement.h"
#include "troupe/rpc/flat_bytes.h"

namespace troupe {
namespace {

// A slice of images takes the loop about half a millisecond. It grows with the changes that come
// meanwhile, so that the images end even if the worker is busy.
constexpr size_t kSliceBytes = 128 << 10;
constexpr size_t kSliceBytesMax = 2 << 20;
constexpr size_t kWaitingImageBytesMax = 8 << 20;
constexpr auto kSliceEvery = 2 * kj::MILLISECONDS;
constexpr size_t kKeptEntryBytesMax = 1 << 20;
constexpr size_t kImageBytes = 64;  // At most, beside the key and the contents.

}  // namespace

std::map<ShardId, RestoredCopy> WorkerRedo::Restore(const ClusterState& map) {
  cluster_ = map.cluster.lo;
  std::map<ShardId, RestoredCopy> copies;
  auto read = log_.Join(index_, host_, *this);
  if (!read) return copies;
  for (auto& [shard, copy] : *read) {
    const bool fits = copy.cluster == cluster_ && shard < map.shards.size() &&
                      map.IsLogged(shard) && copy.restored.lineage == map.shards[shard].lineage;
    fits ? void(copies[shard] = std::move(copy.restored)) : Erase(shard);
  }
  // A copy without a batch has no entry, but it may have granted leases.
  const auto self = std::ranges::find(map.nodes, log_.id(), &NodeEntry::redo_log);
  for (size_t id = index_; id < map.shards.size() && self != map.nodes.end(); id += count_) {
    const auto shard = static_cast<ShardId>(id);
    const ShardEntry& entry = map.shards[id];
    const bool electable = Contains(entry.isr, self->boot) || Contains(entry.elr, self->boot);
    if (electable && map.IsLogged(shard)) copies.try_emplace(shard);
  }
  host_.PostControl([this] { Measure(); });
  return copies;
}

const CopyState* WorkerRedo::FindLogged(size_t shard) const {
  const CopyState* copy = owner_.FindCopy(static_cast<ShardId>(shard));
  return copy != nullptr && copy->options.redo != nullptr ? copy : nullptr;
}

void WorkerRedo::Measure() {
  uint64_t bytes = 0;
  for (size_t shard = index_; shard < owner_.shard_count(); shard += count_) {
    if (const CopyState* copy = FindLogged(shard))
      bytes += copy->store.bytes() + copy->store.key_bytes() + kImageBytes * copy->store.size();
  }
  log_.OnMeasured(index_, bytes);
}

// ---- Entries

void WorkerRedo::Append(const CopyState& copy, std::string_view updates) {
  AppendEntry(copy, updates);
  images_.changed_bytes += updates.size();
  log_.NoteChange();
  if (copy.view.entry.primary == copy.self)
    own_batches_.push_back({appended_, copy.shard, copy.position});
}

void WorkerRedo::AppendEntry(const CopyState& copy, std::string_view updates) {
  OpenRound();
  AppendFlat(RedoEntryHead{cluster_, copy.lineage, copy.position, copy.store.mark(), copy.shard,
                           static_cast<uint32_t>(updates.size())},
             entries_);
  entries_ += updates;
}

void WorkerRedo::Erase(ShardId shard) {
  log_.NoteChange();
  OpenRound();
  AppendFlat(RedoEntryHead{cluster_, 0, {}, {}, shard, 0}, entries_);
}

void WorkerRedo::OpenRound() {
  if (!entries_.empty()) return;
  ++appended_;
  submit_.RequestLast();
}

void WorkerRedo::Submit() {
  if (entries_.empty()) return;
  const bool waits = log_.Submit(index_, appended_, entries_);
  entries_.clear();
  if (entries_.capacity() > kKeptEntryBytesMax) entries_.shrink_to_fit();
  if (!waits) OnWritten(appended_);
}

void WorkerRedo::OnWritten(uint64_t round) {
  written_ = std::max(written_, round);
  tell_owner_.Request();
}

void WorkerRedo::TellOwner() {
  logged_ = written_;
  owner_.OnRoundsLogged();
  if (own_batches_.empty()) return;
  const absl::Time now = host_.clock().Now();
  while (!own_batches_.empty() && own_batches_.front().round <= logged_) {
    const OwnBatch batch = own_batches_.front();
    own_batches_.pop_front();
    owner_.OnLogged(now, batch.shard, batch.version);
  }
}

// ---- Images

void WorkerRedo::BeginImages(uint64_t number) {
  images_ = {.shard = index_};
  imaging_ = WriteImages(number).eagerlyEvaluate(nullptr);
}

kj::Promise<void> WorkerRedo::WriteImages(uint64_t number) {
  return host_.timer().afterDelay(kSliceEvery).then([this, number]() -> kj::Promise<void> {
    if (log_.waiting_bytes() > kWaitingImageBytesMax) return WriteImages(number);
    const size_t bytes = std::clamp(2 * images_.changed_bytes, kSliceBytes, kSliceBytesMax);
    images_.changed_bytes -= std::min(images_.changed_bytes, bytes / 2);
    const bool more = AppendImages(bytes);
    Submit();
    if (more) return WriteImages(number);
    log_.OnImaged(number);
    return kj::READY_NOW;
  });
}

// Appends about `bytes` of images, and returns false after the last. An actor that is made
// meanwhile needs none, because its first update is an image.
bool WorkerRedo::AppendImages(size_t bytes) {
  const absl::Time now = host_.clock().Now();
  const size_t end = entries_.size() + bytes;
  for (; images_.shard < owner_.shard_count(); images_.shard += count_) {
    const ActorId first = std::exchange(images_.next, {});
    const CopyState* copy = FindLogged(images_.shard);
    if (copy == nullptr) continue;
    std::string updates;
    bool full = false;
    copy->store.Scan({first}, [&](const ActorId& actor, const StoredActor& held) {
      full = entries_.size() + updates.size() >= end;
      full ? void(images_.next = actor) : held.Whole(now, actor).AppendTo(updates);
      return !full;
    });
    AppendEntry(*copy, updates);
    if (full) return true;
  }
  return false;
}

}  // namespace troupe
