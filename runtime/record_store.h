// RecordStore: stores many small records on disk, ordered by key. Changes are written in batches.
// After a crash, a batch is on disk as a whole or not at all.
//
// The store is in the data directory and protected by the directory's lock. It keeps the
// checkpoints of durable actors. Their newest changes are in the write-ahead log (log_files.h), so
// the store needs no log of its own, and a write does not wait for the disk. The node's identity,
// its vote and its newest cluster map are stored in the DataDirectory itself.
//
// Threads: all event loops of a process share one store, and may call all functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "kj/async.h"

namespace troupe {

class Host;

// Writes a record, replacing any earlier one with the same key.
struct PutRecord {
  std::string key;
  std::string value;
};
struct EraseRecord {
  std::string key;
};
// Erases all records with begin <= key < end, compared as bytes.
struct EraseRecords {
  std::string begin;
  std::string end;
};
using RecordChange = std::variant<PutRecord, EraseRecord, EraseRecords>;

class RecordReader {
 public:
  virtual ~RecordReader() noexcept(false) = default;

  // Calls `show` for all records with begin <= key < end, in byte order, as they were at one
  // moment. Writes that have not resolved yet, or that were rejected, may be included. Scan()
  // blocks, so call it through Offload(). `show` runs on the calling thread and must not throw. The
  // arguments of `show` are valid only during the call. Errors: DataLoss for damaged records (each
  // has a checksum), FailedPrecondition for a store of another format, Unavailable and
  // PermissionDenied for an I/O error, Cancelled when the machine shuts down. After an error,
  // ignore the records that `show` has received. The scan ends early with the record at which the
  // values have reached `bytes_max`.
  virtual absl::Status Scan(
      std::string_view begin, std::string_view end,
      const std::function<void(std::string_view key, std::string_view value)>& show,
      size_t bytes_max = SIZE_MAX) = 0;
  // Like Scan(), but begins with the last record. A RecordStore can do that, but not its snapshots.
  using Show = std::function<void(std::string_view key, std::string_view value)>;
  virtual absl::Status ScanBackwards(std::string_view /*begin*/, std::string_view /*end*/,
                                     const Show&, size_t /*bytes_max*/) {
    return absl::UnimplementedError("these records can only be read forwards");
  }
};

enum class DiskRoom : uint8_t {
  kEnough,
  kLow,   // State should stop growing, or there will be no room to write its erasure.
  kFull,  // Writes wait for room.
};
// How often a full disk is tried again, and how often a RecordStore measures its room.
inline constexpr absl::Duration kRoomLook = absl::Milliseconds(250);

class RecordStore : public RecordReader {
 public:
  // Applies `changes` in order, all or none of them. Resolves, on the loop of `host`, once scans
  // show them. Dropping the promise does not cancel the write.
  //
  // Writes are applied in the order of the calls. After a crash, the store has all writes up to
  // some point and none after it. The store does not limit how many writes wait. Its callers do: a
  // replica of a shard accepts no more changes while too much of its data waits for the disk.
  //
  // Waits while the disk is full. Rejects with FAILED and the reason when the disk fails, and so
  // does every later write.
  virtual kj::Promise<void> Write(Host& host, std::vector<RecordChange> changes) = 0;
  // Resolves once all earlier writes would survive a loss of power. Waits and rejects like Write().
  virtual kj::Promise<void> Flush(Host& host) = 0;
  // Removes all records from the disk, also if the store is damaged. It then works again.
  virtual kj::Promise<void> Clear(Host& host) = 0;
  // Replaces a damaged store by a new one, which has what can be read of it, or nothing. In a
  // *gap*, records may be missing or outdated. For each gap, the new store has a record whose key
  // is `gap_prefix` and the gap's first key, and whose value is its end. No key may begin with
  // "\xff". Waits until the disk has room for both stores. The old files are set aside.
  enum class Keep : uint8_t { kReadable, kNothing };
  virtual kj::Promise<void> Rebuild(Host& host, Keep keep, std::string gap_prefix) = 0;
  // Deletes the files that Rebuild() has set aside, or leaves them to the operator for good.
  enum class OldFiles : uint8_t { kDelete, kLeave };
  virtual kj::Promise<void> Release(Host& host, OldFiles old_files) = 0;

  virtual DiskRoom room() = 0;  // Does not block. May be outdated by kRoomLook.
  // Likewise, returns how many more bytes the disk may take until room() is kLow, or UINT64_MAX if
  // that is not known.
  virtual uint64_t room_bytes() const { return UINT64_MAX; }
  // Returns the first DataLoss error that any read or write has met, or OK.
  virtual absl::Status damage() const = 0;

  // Returns the records as they are now: with all writes that have resolved, and none that begins
  // later. Does not block. The disk keeps them while the result exists, unless the store must be
  // opened again. Its scans then return Aborted.
  virtual std::shared_ptr<RecordReader> Snapshot() = 0;

  virtual void Close() {}  // Finishes the waiting writes. Called before the directory is unlocked.
};

}  // namespace troupe
