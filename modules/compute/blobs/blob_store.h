// BlobStore: the replicas of blobs that one node has. BlobWriter: adds a replica.
//
// For the compute thread. Files are read, written and removed on other threads. The store must
// outlive its writers and tasks.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "troupe/compute/blobs/blob_draft.h"
#include "troupe/compute/blobs/blob_wire.h"
#include "troupe/compute/blobs/turnstile.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

// Says whether a function verifies the checksums of the chunks that it reads or writes.
enum class BlobCheck : uint8_t { kNo, kYes };

class BlobStore {
 public:
  struct Replica {
    BlobInfo info;
    std::shared_ptr<BlobFile> file;
    absl::Time read_at;       // The last read of any replica, as far as this node knows.
    absl::Time announced_at;  // The last read that the other holders were told about.
    absl::Time expires_at;    // The key in `expiries_`. Later reads do not change it.
    // The time at which a check last found this replica damaged. InfiniteFuture() while a check is
    // pending, and InfinitePast() if no damage is known.
    absl::Time checked_at = absl::InfinitePast();
    bool damaged = false;
  };
  struct Reading {
    BlobVerdict verdict;   // kYes, kMissing, kDamaged or kLater.
    BlobPiece piece = {};  // With kDamaged: the intact chunks before the damage.
  };
  // The store calls these functions with the id of a replica.
  struct Hooks {
    std::function<void(Id128)> offer;  // The other holders should hear of the replica.
    std::function<void(Id128)> check;  // The replica may be damaged.
  };

  BlobStore(Host& host, std::shared_ptr<BlobFiles> files, Hooks hooks);
  ~BlobStore() noexcept {}

  // Resolves when the store has found the files of earlier processes. Wait for it before any use.
  kj::Promise<void> Ready();
  const std::map<Id128, Replica>& replicas() const { return replicas_; }
  Replica* Find(Id128 id);  // Null if there is no replica. Valid until the caller waits.
  bool IsErased(Id128 id) const { return erased_.contains(id); }

  // Reads whole chunks. If there is no replica, reads the one that `hold` has kept.
  Task<Reading> Read(Blob blob, uint64_t offset, uint64_t size, BlobCheck check, uint64_t hold = 0);
  // Notes that a user reads the blob now.
  void Touch(Id128 id);
  // Removes the replica. After Erase(), the store also takes no new replica of the blob.
  Task<void> Drop(Id128 id);
  Task<void> Erase(Id128 id);
  // From now on, the store takes no new replicas.
  void Close() { closed_ = true; }
  bool closed() const { return closed_; }

  // Holds keep dropped replicas for backups (blob_protocol.h).
  bool BeginHold(uint64_t hold);  // Returns false if there are too many.
  bool RenewHold(uint64_t hold);  // Returns false if the hold has ended.
  void EndHold(uint64_t hold);
  // Returns a page of the durable replicas, with those that `hold` has kept. Returns nullopt if the
  // hold has ended.
  std::optional<std::vector<BlobInfo>> List(uint64_t hold, Id128 after) const;

 private:
  friend class BlobWriter;
  struct Hold {
    absl::Time end;
    std::map<Id128, Replica> kept;  // A file is removed when the last hold that has kept it ends.
  };

  Task<void> Load();
  Task<void> ExpireForEver();
  Replica& Insert(const BlobInfo& info, std::shared_ptr<BlobFile> file);
  // Runs `work` on another thread. `work` must own its data.
  Task<void> OnDisk(std::function<void()> work) { return Offload(std::move(work)); }
  Task<void> Offload(std::function<void()> work);
  // Destroys an object on another thread, because that may remove a file.
  Task<void> Release(std::shared_ptr<void> object);

  Host& host_;
  const std::shared_ptr<BlobFiles> files_;
  const Hooks hooks_;
  Turnstile disk_{8};  // The store uses at most half of troupe's share of Offload().
  std::map<Id128, Replica> replicas_;
  std::set<std::pair<absl::Time, Id128>> expiries_;
  std::map<uint64_t, Hold> holds_;
  absl::flat_hash_set<Id128> erased_;
  std::deque<Id128> erased_order_;  // The oldest comes first.
  bool loaded_ = false;
  bool closed_ = false;
  Tasks tasks_;
  kj::ForkedPromise<void> loading_;
};

// Destroying a writer before its last piece removes the unfinished file.
class BlobWriter {
 public:
  BlobWriter(BlobStore& store, const BlobInfo& info);
  ~BlobWriter();
  KJ_DISALLOW_COPY(BlobWriter);

  // Both functions answer kYes, or say why they have failed. Call them one at a time.
  // Reserves the room for the replica. Append() does that too, if necessary.
  Task<BlobVerdict> Reserve();
  // Writes the next piece. After the last piece, the store has the replica.
  Task<BlobVerdict> Append(BlobPiece piece, BlobCheck check);

 private:
  Task<BlobVerdict> Run(std::function<absl::Status(BlobDraft&, BlobFiles&)> step);
  BlobVerdict Admit() const;

  BlobStore& store_;
  std::shared_ptr<BlobDraft> draft_;
  bool may_have_file_ = false;  // True if the draft may have a file that the store lacks.
};

}  // namespace troupe
