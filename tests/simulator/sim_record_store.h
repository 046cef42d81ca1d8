// SimRecords: the records that a RecordStore keeps on a simulated disk, and the faults of that
// disk.
//
// Waiting writes are done together. One batch is under way at a time, and takes a random time. If
// the process ends, the writes since the last flush are kept up to a random point, and the later
// ones are lost. Only one process at a time can use the records.
//
// Set the faults on the SimDisk. With kFail, all writes of the process are rejected from then on.
// With kFull, writes wait until the fault is cleared.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "kj/memory.h"
#include "troupe/runtime/random.h"
#include "troupe/runtime/record_store.h"

namespace troupe {

class SimDisk;

namespace internal {
class SimProcess;
class SimRecordStore;
struct SimRecordWrite;
}  // namespace internal

class SimRecords {
 public:
  SimRecords(SimDisk& disk, Random random);
  ~SimRecords();
  SimRecords(const SimRecords&) = delete;
  SimRecords& operator=(const SimRecords&) = delete;

  // Damages a record, if it exists: a Scan() that reaches it returns DataLoss until the record is
  // written again or erased.
  void Damage(std::string_view key);
  // Deletes all records of the RecordStore, but not the rest of the disk, as an operator might.
  // Call this only while no process uses the disk.
  void Lose() { Erase(); }
  // Returns the records as they are after the last completed write.
  const std::map<std::string, std::string, std::less<>>& contents() const { return contents_; }
  void EndSnapshots() { ++openings_; }         // As when a real store is opened again.
  size_t scanned() const { return scanned_; }  // How many records all scans have shown.
  // How many stores Rebuild() has set aside, and how many of these were left to the operator.
  size_t old_stores() const { return old_stores_ + left_stores_; }
  size_t left_stores() const { return left_stores_; }

 private:
  friend class SimDisk;
  friend class internal::SimRecordStore;
  using Writes = std::vector<std::shared_ptr<internal::SimRecordWrite>>;

  kj::Own<RecordStore> Open(internal::SimProcess& process);
  void Erase();
  void CopyFrom(const SimRecords& other);
  void Crash(internal::SimProcess& process);
  absl::Status Scan(const std::map<std::string, std::string, std::less<>>& contents,
                    std::string_view begin, std::string_view end,
                    const std::function<void(std::string_view key, std::string_view value)>& show,
                    size_t bytes_max = SIZE_MAX, bool backwards = false) const;
  kj::Promise<void> Write(internal::SimProcess& process, internal::SimRecordWrite write);
  DiskRoom Room();
  // Starts to write the waiting changes, unless a write is under way.
  void Begin();
  void Finish();
  void Do(internal::SimRecordWrite& write);
  void Rebuild(const internal::SimRecordWrite& write);
  void Undo();  // The newest unflushed write.

  SimDisk& disk_;
  Random random_;
  std::map<std::string, std::string, std::less<>> contents_;
  mutable size_t scanned_ = 0;
  uint64_t openings_ = 0;
  size_t old_stores_ = 0, left_stores_ = 0;
  // Keys of damaged records. May also have keys of records that were erased later.
  std::set<std::string, std::less<>> damaged_;

  // State that belongs to the current process.
  internal::SimProcess* process_ = nullptr;
  Writes under_way_;
  Writes waiting_;
  uint64_t event_ = 0;                    // The scheduled end of the write under way.
  std::optional<absl::Time> full_since_;  // When Room() first found the disk full.
  // For each write since the last flush, the records that it has changed, as they were before.
  std::vector<std::vector<std::pair<std::string, std::optional<std::string>>>> unflushed_;
  mutable absl::Status damage_;
  std::string failed_;  // The error that rejects all writes; empty if writes work.
};

}  // namespace troupe
