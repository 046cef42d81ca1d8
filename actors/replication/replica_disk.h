// ReplicaDisk: keeps track of the disk writes and reads of one replica of a durable shard, and
// decides what may leave its memory. Part of ShardReplica.
//
// Does no I/O: the caller performs them. A follower acknowledges a batch only once the batch is on
// its disk. The primary waits for its own disk in the same way before it answers a call
// (docs/protocol.md P3.19, P3.29).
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
#include "troupe/actors/replication/replica_effects.h"
#include "troupe/runtime/record_store.h"

namespace troupe {

// A read of the disk. Dropping its last owner cancels it.
struct PendingRead {
  // All that the read has covered is in the store during this call.
  using Then = std::function<void(absl::Time now, const ReadImages& read, ReplicaEffects& out)>;
  Then then;
  uint64_t last_write = 0;  // The last checkpoint that was done when the read began.
  enum class Of : uint8_t { kImages, kSnapshot, kAllVersions, kChanges } of = Of::kImages;
  bool done = false;
  std::vector<Updates> versions = {};
};
using OwnedRead = std::shared_ptr<PendingRead>;

// One replica of a shard, as it was read from the disk after a restart of the process.
struct RestoredReplica {
  uint64_t lineage = 0;  // Rises when the shard loses its state. 0 if there is no data on disk.
  Version position;
  ActorStore store;
  DiskBook book;
  ChangeList changes;
};

// Images of this size are written at once, because more would block the event loop for too long. A
// single actor, which may change little with each call, never reaches it.
inline constexpr size_t kUnwrittenImageBytesMax = 16 << 20;

class ReplicaDisk {
 public:
  // All but the first are what was read from the disk.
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
  // Prepares a checkpoint if that frees memory or erases an actor from the disk. A replica that
  // keeps changing gets one only when it is no larger than the entries before it, or memory is
  // short.
  enum class Memory : uint8_t { kEnough, kShort };
  void Tidy(absl::Time now, const ActorStore& store, uint64_t lineage, Version position,
            Memory memory);
  // Called when the shard has lost its state and starts again empty. The next write then first
  // erases the old records on disk.
  void BeginAnew();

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
  bool IsReading() const;  // Whether anybody waits for a read.
  // Returns the present versions of the store's entries, and of those in a finished read of
  // versions. After ReadChanges(), the result also names what was erased, with the version (0, 0).
  std::vector<Report::Entry> ListAll(const PendingRead& listing, const ActorStore& store) const;
  // Returns a view that needs nothing of the store any more, so its entries may leave memory, or
  // change unread. `records` is used only for a partial store.
  std::shared_ptr<ActorStore::View> OpenView(Version last_batch, const ActorStore& store,
                                             RecordStore* records) const;
  // Returns true if the store alone knows the actor, and a read may show an outdated image.
  bool Shadows(ActorView actor) const { return book_.IsInLog(actor) || unsettled_.contains(actor); }
  void Release(const IdRange& range, const ActorStore& store);  // These may not be in use any more.
  void Evict(ActorStore& store, absl::FunctionRef<bool(ActorView owner)> in_use);

  ChangeList& changes() { return changes_; }
  // The last batch that the replica has on disk.
  Version written() const { return written_; }
  // When the oldest unfinished entry began, by the clock ReplicaState::RunTime(). Returns nullopt
  // if all entries are done.
  std::optional<absl::Duration> waiting_since() const;
  // The approximate size of all unfinished writes.
  size_t waiting_bytes() const { return waiting_bytes_; }
  size_t image_bytes() const { return book_.image_bytes(); }  // Of the next checkpoint, about.

 private:
  struct Begun {
    uint64_t number;
    Version position;
    size_t bytes;
    absl::Duration since;
  };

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
  bool anew_ = false;
  std::vector<DiskWrite> unbegun_;
  std::deque<Begun> begun_entries_, begun_checkpoints_;
  uint64_t last_number_ = 0;
  size_t waiting_bytes_ = 0;
  Version written_;
  uint64_t last_done_ = 0;  // Of the checkpoints.
  uint64_t last_at_tidy_ = 0;

  std::vector<DiskRead> unbegun_reads_;
  std::map<uint64_t, std::weak_ptr<PendingRead>> reads_;
  uint64_t last_read_ = 0;
  // An image is *settled* when its write was done before every pending read began. Only then does
  // each read show it.
  std::deque<Imaged> imaged_;
  absl::flat_hash_map<ActorId, uint64_t, ActorView::Hash, ActorView::Equal> unsettled_;
  std::vector<ActorId> released_;
  bool swept_ = false;  // All entries were released once, when the store had become large.
};

}  // namespace troupe
