// ShardRecords: the format of one durable shard on the node's disk, which is a checkpoint in the
// RecordStore and later entries in the write-ahead log. A plain value.
//
// Checkpoints and entries have rising *sequence numbers*. A checkpoint includes all entries of its
// shard up to its number, so a start skips these (docs/protocol.md P3.28).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kj/async.h"
#include "troupe/actors/replication/disk_write.h"
#include "troupe/actors/replication/log_note.h"
#include "troupe/actors/replication/replica_disk.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/record_store.h"

namespace troupe {

// The data of one shard that a starting node has found.
struct StoredShard {
  uint64_t sequence = 0;  // Of its checkpoint, or of a later erasure.
  enum class Checkpoint : uint8_t {
    kNone,
    kValid,
    kErased,  // The log has the shard's erasure, but the record store may still have its data.
  } checkpoint = Checkpoint::kNone;
  std::string entries = {};  // The entries of the log after `sequence`.

  // ---- Damage that this start has found (P3.31)

  // A place in the log where entries of the shard may be missing.
  struct Loss {
    size_t at;  // An offset in `entries`.
    uint64_t file;
    bool is_noted;  // The LogNote has counted all entries of that place.
  };
  std::vector<Loss> losses = {};
  std::optional<Version> noted_position = std::nullopt;
  std::vector<EraseRecords> gaps = {};  // Its records in these ranges may be missing or outdated.
};

// The prefix for RecordStore::Rebuild(). Older programs take these records for damage, too.
inline constexpr char kGapRecords[] = "cg";

void ForEachLogEntry(std::string_view entries,
                     absl::FunctionRef<void(ShardId shard, Version position)> visit);

// Collects the StoredShard of all shards at a start. Errors: DataLoss, and those of the record
// store.
class StoredShards {
 public:
  absl::Status ReadCheckpoints(RecordReader& records);  // Blocks. Must be called first.
  // Takes entries of the log, in order. Zero bytes between them are padding.
  absl::Status TakeEntries(std::string_view entries);
  // Called in place of TakeEntries() for a part of the log that cannot be read.
  void SkipEntries(uint64_t file, bool is_noted);

  bool has_gaps() const { return !gaps_.empty(); }
  bool has_losses() const { return !losses_.empty(); }
  bool IsInGap(const std::string& key) const;
  // Takes out a shard, with the damage that concerns it. `found` has counted the entries that could
  // be read up to the end of `noted`.
  StoredShard TakeWithDamage(ShardId shard, const LogNote& noted, const LogNote& found);

  bool HasData() const;
  uint64_t last_sequence() const { return last_sequence_; }
  std::map<ShardId, StoredShard>& shards() { return shards_; }

 private:
  StoredShard& At(ShardId shard);

  std::map<ShardId, StoredShard> shards_;
  std::vector<EraseRecords> gaps_;
  std::vector<StoredShard::Loss> losses_;  // Those of a shard that has not appeared yet.
  uint64_t last_sequence_ = 0;
};

class ShardRecords {
 public:
  explicit ShardRecords(ShardId shard) : shard_(shard) {}

  // Returns the replica as it is on the disk, with a partial store if its images take more than
  // `resident_bytes`. Rejects if the records cannot be read or make no sense. The error says what
  // to do.
  kj::Promise<RestoredReplica> Load(Host& host, RecordStore& records, StoredShard stored,
                                    size_t resident_bytes) const;
  // These two block, and throw the errors with which Load() rejects.
  RestoredReplica Read(absl::Time now, RecordReader& records, const StoredShard& stored,
                       size_t resident_bytes) const;
  ReadImages Read(RecordReader& records, const DiskRead& read) const;
  // Returns the changes that replace the shard's entries of the log by a checkpoint, which also
  // says what the replica lacks. `entry` is the shard in the cluster map, and `witnesses` are those
  // of ReplicaDamage. Blocks, and throws like Read().
  std::vector<RecordChange> Rewrite(absl::Time now, RecordReader& records,
                                    const StoredShard& stored, size_t resident_bytes,
                                    uint64_t sequence, const ShardEntry& entry, ReplicaId self,
                                    const std::vector<Id128>& witnesses = {}) const;

  // These append to their last argument. An erasure needs both an entry and a checkpoint, with the
  // same number: a crash may keep either of them without the other.
  void WriteEntry(uint64_t sequence, const DiskWrite& write, std::string& log) const;
  void WriteCheckpoint(uint64_t sequence, const DiskWrite& write,
                       std::vector<RecordChange>& changes) const;
  void EraseInLog(uint64_t sequence, std::string& log) const { WriteEntry(sequence, {}, log); }
  void EraseCheckpoint(uint64_t sequence, std::vector<RecordChange>& changes) const;

 private:
  const ShardId shard_;
};

}  // namespace troupe
