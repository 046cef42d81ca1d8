// ReplicaDisk: keeps track of the disk writes and reads of one replica of a durable shard, and
// decides which actors may leave its memory. Part of ShardReplica.
//
// Does no I/O: the caller performs the writes and reads. A follower acknowledges a batch only once
// the batch is on its disk. The primary waits for its own disk in the same way before it answers a
// call (docs/protocol.md P3.19).
//
// An actor that has changed is *shadowed*: only the store has its present value, so it must stay in
// memory, and a read must not replace it. That ends when a checkpoint has written its image, and
// all reads that began before that write have ended. The image is then *settled* (P3.29).
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/replication/change_list.h"
#include "troupe/actors/replication/disk_book.h"
#include "troupe/actors/replication/replica_damage.h"
#include "troupe/actors/replication/replica_effects.h"
#include "troupe/runtime/record_store.h"

namespace troupe {

// A read of the disk. Dropping its last owner cancels it.
struct PendingRead {
  // Is called when the read is done. For a read of images, all actors in its ranges are in the
  // store during this call.
  using Then = std::function<void(absl::Time now, const ReadImages& read, ReplicaEffects& out)>;
  Then then;
  uint64_t last_write = 0;  // The last checkpoint that was done when the read began.
  enum class Of : uint8_t { kImages, kSnapshot, kAllVersions, kChanges } of = Of::kImages;
  bool done = false;
  std::vector<Updates> versions = {};  // The pages that a read of versions has got so far.
};
using OwnedRead = std::shared_ptr<PendingRead>;

// One replica of a shard, as it was read from the disk after a restart of the process.
struct RestoredReplica {
  uint64_t lineage = 0;  // Rises when the shard loses its state. 0 if there is no data on disk.
  Version position;
  ActorStore store;
  DiskBook book;
  ChangeList changes;
  std::optional<ReplicaDamage> damage;
};

// A replica writes a checkpoint as soon as its changed actors reach this size, because a larger one
// would block the event loop for too long. A single actor never reaches it, or each small change of
// that actor would cause a checkpoint.
inline constexpr size_t kUnwrittenImageBytesMax = 16 << 20;

class ReplicaDisk {
 public:
  // A store of up to `resident_bytes` stays in memory as a whole. The other arguments are what a
  // start has read from the disk.
  explicit ReplicaDisk(size_t resident_bytes, DiskBook book = {}, Version written = {},
                       ChangeList changes = {})
      : resident_bytes_(resident_bytes),
        book_(std::move(book)),
        changes_(changes),
        written_(written) {}

  // Prepares a log entry with `updates`, which `store` has just applied. `position` is the last
  // batch that the replica has after these updates. `lineage` is a number that rises when the shard
  // has lost its state and starts again empty.
  void Record(absl::Time now, const Updates& updates, const ActorStore& store, uint64_t lineage,
              Version position);
  void Checkpoint(absl::Time now, const ActorStore& store, uint64_t lineage, Version position);
  // Called after Record() for a chunk of a snapshot. Prepares a checkpoint if the store is large,
  // because nobody will use these actors soon.
  void OnChunk(absl::Time now, const ActorStore& store, uint64_t lineage, Version position);
  // Prepares a checkpoint if that frees memory or erases an actor from the disk. A replica that
  // keeps changing gets one only when it is no larger than the entries before it, or memory is
  // short.
  enum class Memory : uint8_t { kEnough, kShort };
  void Tidy(absl::Time now, const ActorStore& store, uint64_t lineage, Version position,
            Memory memory);
  // Called when the shard has lost its state and starts again empty. The next write then first
  // erases the old records on disk.
  void StartOver();

  // Appends the prepared writes and reads to `out`. The caller must perform them. `now` is the
  // present time by the clock ReplicaState::RunTime().
  void Take(absl::Duration now, ReplicaEffects& out);
  // Called when the write `number` is done, and so are all earlier ones of its kind.
  void OnWritten(uint64_t number);

  // ---- Actors that are on disk only

  [[nodiscard]] OwnedRead Read(DiskRead read, PendingRead::Then then);
  [[nodiscard]] OwnedRead ReadVersions(PendingRead::Then then);  // Of all images, in pages.
  // Reads only the versions of the listed images, and of `reported`.
  [[nodiscard]] OwnedRead ReadChanges(const std::vector<Report::Entry>& reported,
                                      PendingRead::Then then);
  void OnRead(absl::Time now, uint64_t number, const ReadImages& read, ActorStore& store,
              ReplicaEffects& out);
  // Returns true if somebody waits for a read.
  bool IsReading() const;
  // Returns the present versions of the store's entries, and of those in a finished read of
  // versions. After ReadChanges(), the result also names what was erased, with the version (0, 0).
  std::vector<Report::Entry> ListAll(const PendingRead& listing, const ActorStore& store) const;
  // Returns a view that does not depend on the store, whose entries may therefore leave memory, or
  // change without being read. `records` is used only for a partial store.
  std::shared_ptr<ActorStore::View> OpenView(Version last_batch, const ActorStore& store,
                                             RecordStore* records) const;
  // Returns true if the store alone knows the actor, and a read may show an outdated image.
  bool Shadows(ActorView actor) const { return book_.IsInLog(actor) || unsettled_.contains(actor); }
  // Notes that these entries may no longer be in use, so that the next Evict() looks at them.
  void Release(const IdRange& range, const ActorStore& store);
  // If the store is large, removes the released entries from it, unless they are shadowed or belong
  // to the shard itself. Entries for which `in_use` returns true stay. But such a cold row stays
  // only if it has been written, and somebody shares its bytes: the next change is then a patch.
  void Evict(ActorStore& store, absl::FunctionRef<bool(ActorView entry)> in_use);

  // What the replica lacks because its files were damaged, or null if it is whole (P3.31).
  ReplicaDamage* damage() const { return damage_.get(); }
  void SetDamage(ReplicaDamage damage) {
    damage_ = std::make_unique<ReplicaDamage>(std::move(damage));
  }
  // Makes the replica whole. The disk learns that with the next Record().
  void OnMended() { mends_ = std::exchange(damage_, nullptr) != nullptr; }

  ChangeList& changes() { return changes_; }
  // The last batch that the replica has on disk.
  Version written() const { return written_; }
  // When the oldest unfinished entry began, by the clock ReplicaState::RunTime(). Returns nullopt
  // if all entries are done.
  std::optional<absl::Duration> waiting_since() const;
  // The approximate size of all unfinished writes.
  size_t waiting_bytes() const { return waiting_bytes_; }
  size_t begun_checkpoints() const { return begun_checkpoints_.size(); }  // Not yet done.
  size_t image_bytes() const { return book_.image_bytes(); }  // About the next checkpoint's size.

 private:
  // A write that the caller is performing.
  struct Begun {
    uint64_t number;
    Version position;
    size_t bytes;
    absl::Duration since;
  };

  // The actors whose images a checkpoint writes or erases.
  struct Imaged {
    uint64_t number;  // Of the write.
    std::vector<ActorId> actors;
  };

  DiskWrite& BeginWrite(const ActorStore& store, uint64_t lineage, Version position);
  bool IsLarge(const ActorStore& store) const;
  void Settle();
  void ForEachShadowed(absl::FunctionRef<void(const ActorId&)> visit) const;

  size_t resident_bytes_;
  DiskBook book_;
  ChangeList changes_;
  std::unique_ptr<ReplicaDamage> damage_;
  bool starts_over_ = false;
  bool mends_ = false;
  std::vector<DiskWrite> unbegun_;
  std::deque<Begun> begun_entries_, begun_checkpoints_;
  uint64_t last_number_ = 0;
  size_t waiting_bytes_ = 0;
  Version written_;
  uint64_t last_done_ = 0;     // The number of the last checkpoint that is done.
  uint64_t last_at_tidy_ = 0;  // The value of last_number_ at the last Tidy().

  std::vector<DiskRead> unbegun_reads_;
  std::map<uint64_t, std::weak_ptr<PendingRead>> reads_;
  uint64_t last_read_ = 0;
  // The checkpoints whose images are not settled yet, and for each of their actors the newest one.
  std::deque<Imaged> imaged_;
  absl::flat_hash_map<ActorId, uint64_t, ActorView::Hash, ActorView::Equal> unsettled_;
  std::vector<ActorId> released_;  // The candidates for the next Evict().
  std::vector<ActorId> fetched_;   // Likewise, the cold rows that a read has added to the store.
  bool swept_ = false;  // All entries were released once, when the store had become large.
};

}  // namespace troupe
