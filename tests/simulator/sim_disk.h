// SimDisk: simulates the disk of one machine, with named records and with faults. The records that
// a RecordStore keeps on this disk are in sim_record_store.h, and the files of its log in
// sim_log_files.h.
//
// A write takes a random time. A crash during the write leaves the old or the new contents, each
// with the same probability. Only one process at a time can use the disk. The disk remains when its
// process ends.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "kj/memory.h"
#include "troupe/runtime/crash_note.h"
#include "troupe/runtime/data_directory.h"
#include "troupe/runtime/random.h"

namespace troupe {

class RecordStore;
class SimRecords;
class SimLogFolder;

enum class SimDiskFault {
  kFail,        // Writes reject and leave the old or the new contents; reads return Unavailable.
  kFull,        // Writes reject and leave the old contents. But actors' changes wait for room.
  kLow,         // RecordStore::room() says that the disk is nearly full.
  kStall,       // Writes make no progress until the fault is cleared.
  kTorn,        // A crash during a write may leave a damaged record, but not in a RecordStore.
  kSlow,        // Each write takes SimDisk::slow_by longer.
  kReadsStall,  // Host::OffloadRead() makes no progress until the fault is cleared.
};

// The part of a disk that SimDisk::SetBack() strikes. The log goes with the record store.
enum class SimDiskPart { kRecordStore, kDirectory, kAll };

namespace internal {
class SimProcess;
class SimDirectory;
class SimDiskWrite;
}  // namespace internal

class SimDisk {
 public:
  SimDisk(std::string name, Random random);
  ~SimDisk();

  // Locks the disk for as long as `process` lives. Returns FailedPrecondition if another process
  // has the lock.
  absl::StatusOr<kj::Own<DataDirectory>> Open(internal::SimProcess& process);

  // Opens the record store for the process that has the lock. The returned store is valid as long
  // as that process lives.
  kj::Own<RecordStore> OpenRecords(internal::SimProcess& process);

  void Set(SimDiskFault fault) { faults_.insert(fault); }
  void Clear(SimDiskFault fault);
  bool Has(SimDiskFault fault) const { return faults_.contains(fault); }
  bool sound() const { return faults_.empty(); }
  // Damages a record, if it exists. Reading the record then returns DataLoss until the record is
  // written again.
  void Damage(std::string_view record);
  void Erase();
  // Copies the records of `other` to this disk, as an operator does who copies or restores a data
  // directory. Call this only while no process uses this disk. If `other` is this disk itself,
  // only Birth() changes.
  void CopyFrom(const SimDisk& other);
  // Sets a part of this disk back to `earlier`, a copy of this disk, as a lost tail of a log or an
  // old snapshot does. Birth() stays. Call this only while no process uses this disk.
  void SetBack(const SimDisk& earlier, SimDiskPart part);
  bool was_set_back() const { return was_set_back_; }

  // Returns the contents of the record's last completed write. Returns nullopt if there was none,
  // or if the record is damaged.
  std::optional<std::vector<std::byte>> Contents(std::string_view record) const;

  // The records that a RecordStore keeps on this disk.
  SimRecords& record_store() { return *record_store_; }

  SimLogFolder& log() { return *log_; }

  // Called when the process ends. Each write under way is either done or lost, and the lock is
  // released.
  void Crash(internal::SimProcess& process);

  std::optional<CrashNote> crash_note;  // See Machine::last_crash().
  absl::Duration write_min = absl::Microseconds(100);
  absl::Duration write_max = absl::Milliseconds(5);
  absl::Duration slow_by = absl::Milliseconds(700);

 private:
  friend class internal::SimDirectory;
  friend class internal::SimDiskWrite;
  friend class SimRecords;
  friend class SimLogFolder;
  struct Record {
    std::optional<std::vector<std::byte>> contents;
    bool damaged = false;
    std::deque<std::shared_ptr<internal::SimDiskWrite>> writes;  // Only the first has begun.
  };

  absl::StatusOr<std::optional<std::vector<std::byte>>> Read(std::string_view name);
  void CopyDirectory(const SimDisk& other);
  void Begin(const std::string& name);
  absl::Duration WriteTime(Random& random) const;
  void Finish(const std::string& name);

  std::string name_;
  Random random_;
  // A hash of the name, which Birth() returns in place of a time. CopyFrom() does not copy it.
  uint64_t birth_;
  internal::SimProcess* holder_ = nullptr;
  std::set<SimDiskFault> faults_;
  bool was_set_back_ = false;
  std::map<std::string, Record, std::less<>> records_;
  std::unique_ptr<SimRecords> record_store_;
  std::unique_ptr<SimLogFolder> log_;
};

}  // namespace troupe
