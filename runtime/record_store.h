// RecordStore: stores many small records on disk, ordered by key. Changes are written in batches.
// After a crash, a batch is on disk as a whole or not at all.
//
// The store is in the data directory and protected by the directory's lock. The store keeps the
// state of the actors that are to survive a restart of the whole cluster (durable types). The
// node's identity, its votes on new cluster maps and its newest cluster map are stored in the
// DataDirectory itself. Keys must not begin with three bytes 255.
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
};

class RecordStore : public RecordReader {
 public:
  // Applies `changes` in order. Either all or none of them are applied, even if the process or the
  // computer crashes meanwhile. Resolves, on the loop of `host`, once the changes would survive a
  // loss of power. Dropping the promise does not cancel the write.
  //
  // Writes of one loop are applied in the order of the calls, so after a crash the store has all
  // writes up to some point and none after it. The store writes all waiting writes together, and
  // waits for the disk only once. The store does not limit how many writes wait. Its callers do: a
  // copy of a shard accepts no more changes while too much of its data waits for the disk.
  //
  // Rejects with FAILED and the reason when the disk fails. From then on every write rejects until
  // the store is opened again, because nobody knows which of the last writes are on the disk.
  virtual kj::Promise<void> Write(Host& host, std::vector<RecordChange> changes) = 0;

  // Returns the records as they are now: with all writes that have resolved, and none that begins
  // later. Does not block. The disk keeps them while the result exists, unless the store must be
  // opened again. Its scans then return Aborted.
  virtual std::shared_ptr<RecordReader> Snapshot() = 0;

  virtual void Close() {}  // Finishes the waiting writes. Called before the directory is unlocked.
};

}  // namespace troupe
