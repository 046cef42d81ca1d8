// RecordFiles: the files of a RocksRecordStore. They are a RocksDB database, which the first write
// creates.
//
// All functions block, except damage() and those for snapshots. Threads: any may scan, but only one
// at a time may call the other functions.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <span>
#include <string>
#include <string_view>
#include <thread>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "troupe/runtime/record_store.h"

namespace rocksdb {
class DB;
class Snapshot;
}  // namespace rocksdb

namespace troupe {

class RecordFiles {
 public:
  // The constructor does not touch the disk. `path` is the store's own directory. The parent
  // directory must exist, and this process must have locked it.
  // `memory_bytes`: see DiskAt(). `file_age`: see Age().
  explicit RecordFiles(std::string path, uint64_t memory_bytes = 0,
                       absl::Duration file_age = absl::Hours(24));
  ~RecordFiles();
  RecordFiles(const RecordFiles&) = delete;
  RecordFiles& operator=(const RecordFiles&) = delete;

  // Writes all changes or none. They may stay in memory until Flush(). Creates and opens the
  // store if needed. Errors, also of Flush() and Scan(): DataLoss for damage; FailedPrecondition
  // for a store of another format; PermissionDenied and Unavailable for errors of the system;
  // ResourceExhausted if the disk is full. After ResourceExhausted, the caller may write the same
  // changes again.
  absl::Status Write(std::span<const RecordChange> changes);
  absl::Status Flush();
  absl::Status Clear();  // Removes the store.
  // RecordStore explains these two. The old files go to the folder `path` + ".damaged", and those
  // that are left to the operator to `path` + ".salvaged".
  absl::Status Rebuild(RecordStore::Keep keep, const std::string& gap_prefix);
  void Release(RecordStore::OldFiles old_files);
  absl::Status damage() const;
  // See RecordStore::Scan(). Returns Cancelled after EndScans(). If the store does not exist yet,
  // Scan() finds no records and does not create the store.
  enum class Direction : uint8_t { kForwards, kBackwards };
  absl::Status Scan(std::string_view begin, std::string_view end,
                    const std::function<void(std::string_view key, std::string_view value)>& show,
                    size_t bytes_max = SIZE_MAX, uint64_t snapshot = 0,
                    Direction direction = Direction::kForwards);
  uint64_t TakeSnapshot();  // Returns its number. Close() ends all snapshots.
  void ReleaseSnapshot(uint64_t number);

  // Begins to drop the bytes of records that were erased or replaced more than `file_age` before. A
  // record counts from the next call. Call it regularly, on the thread that writes.
  void Age();

  // Returns how much room the disk has. While that is little, begins to compact the store if
  // records were erased, because only that frees their room. Call it regularly.
  DiskRoom LookAtRoom();
  uint64_t room_bytes() const { return room_bytes_; }  // As of LookAtRoom(). For any thread.

  // Makes running scans stop at their next record.
  void EndScans() { scans_end_ = true; }
  // Waits until running scans have ended, then closes the store. A later Write() opens it again.
  void Close();

 private:
  enum class IfMissing { kMake, kLeave };
  absl::Status Change(const std::function<absl::Status(rocksdb::DB&)>& change);
  absl::Status Noted(absl::Status status);
  void CompactIfErased(rocksdb::DB& db);
  void EndCompaction();
  // Returns null if the store does not exist and `if_missing` is kLeave.
  absl::StatusOr<rocksdb::DB*> Open(IfMissing if_missing);
  absl::StatusOr<bool> Exists() const;
  absl::Status Make() const;
  absl::Status CopyTo(RecordFiles& copy, RecordStore::Keep keep,
                      const std::string& gap_prefix) const;
  absl::Status CheckFormat() const;

  const std::string path_;
  const absl::Duration file_age_;
  const uint64_t memory_bytes_;
  std::atomic<bool> read_only_ = false;  // The disk was too full to open the store for writing.
  bool must_resume_ = false;             // RocksDB has stopped for lack of room.
  DiskRoom room_ = DiskRoom::kEnough;
  std::atomic<uint64_t> room_bytes_ = UINT64_MAX;
  bool has_erasures_ = true;  // Since the last compaction began. An earlier process may have some.
  std::thread compaction_;
  std::atomic<bool> compaction_ends_ = false;
  // When the next compaction may begin, in nanoseconds of the steady clock.
  std::atomic<int64_t> next_compaction_ = 0;
  std::atomic<bool> scans_end_ = false;
  std::shared_mutex use_;  // Held shared while db_ is used, and exclusively while it is closed.
  std::mutex opening_;     // Held, as well as use_, by the thread that opens db_.
  std::unique_ptr<rocksdb::DB> db_;
  mutable std::mutex mutex_;  // For all that follows. Never held while the disk is used.
  absl::Status damage_;
  rocksdb::DB* open_db_ = nullptr;
  std::map<uint64_t, const rocksdb::Snapshot*> snapshots_;
  uint64_t last_snapshot_ = 0;
};

}  // namespace troupe
