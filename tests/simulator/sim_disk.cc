#include "troupe/sim/sim_disk.h"

#include "absl/strings/str_cat.h"
#include "kj/debug.h"
#include "troupe/runtime/fnv.h"
#include "troupe/sim/sim_log_files.h"
#include "troupe/sim/sim_process.h"
#include "troupe/sim/sim_record_store.h"

namespace troupe {
namespace internal {

// A write to the disk. The write continues even if the caller has stopped waiting.
class SimDiskWrite {
 public:
  explicit SimDiskWrite(std::vector<std::byte> c) : contents(std::move(c)) {}
  std::vector<std::byte> contents;
  SimSchedule::Id event = 0;
  class SimDiskWait* waiting = nullptr;
};

class SimDiskWait {
 public:
  SimDiskWait(kj::PromiseFulfiller<void>& f, std::shared_ptr<SimDiskWrite> write)
      : fulfiller(f), write_(std::move(write)) {
    write_->waiting = this;
  }
  ~SimDiskWait() noexcept { write_->waiting = nullptr; }
  kj::PromiseFulfiller<void>& fulfiller;

 private:
  std::shared_ptr<SimDiskWrite> write_;
};

class SimDirectory final : public DataDirectory {
 public:
  SimDirectory(SimDisk& disk, SimProcess& process) : disk_(disk), process_(process) {}
  ~SimDirectory() noexcept(false) {
    if (disk_.holder_ == &process_) disk_.Crash(process_);
  }

  uint64_t Birth() const override { return disk_.birth_; }
  absl::StatusOr<std::optional<std::vector<std::byte>>> Read(std::string_view name) override {
    return disk_.Read(name);
  }

  kj::Promise<void> Write(std::string_view name, std::vector<std::byte> contents) override {
    if (process_.dead()) return kj::NEVER_DONE;
    std::string key(name);
    auto write = std::make_shared<SimDiskWrite>(std::move(contents));
    auto promise = kj::newAdaptedPromise<void, SimDiskWait>(write);
    auto& writes = disk_.records_[key].writes;
    writes.push_back(std::move(write));
    if (writes.size() == 1) disk_.Begin(key);
    return promise;
  }

 private:
  SimDisk& disk_;
  SimProcess& process_;
};

}  // namespace internal

SimDisk::SimDisk(std::string name, Random random)
    : name_(std::move(name)),
      random_(random),
      birth_(Fnv1a(name_) | 1),
      record_store_(std::make_unique<SimRecords>(*this, random.Fork("record store"))),
      log_(std::make_unique<SimLogFolder>(*this, random.Fork("log"))) {}

SimDisk::~SimDisk() = default;

kj::Own<RecordStore> SimDisk::OpenRecords(internal::SimProcess& process) {
  return record_store_->Open(process);
}

absl::StatusOr<kj::Own<DataDirectory>> SimDisk::Open(internal::SimProcess& process) {
  if (holder_ != nullptr) {
    return absl::FailedPreconditionError(
        absl::StrCat("disk ", name_, " is in use by the process on ", holder_->computer().name));
  }
  holder_ = &process;
  return kj::Own<DataDirectory>(kj::heap<internal::SimDirectory>(*this, process));
}

void SimDisk::Clear(SimDiskFault fault) {
  faults_.erase(fault);
  if (holder_ == nullptr) return;
  record_store_->Begin();
  if (fault != SimDiskFault::kStall) return;
  for (auto& [name, record] : records_) {
    if (!record.writes.empty() && record.writes.front()->event == 0) Begin(name);
  }
}

void SimDisk::Erase() {
  crash_note.reset();
  records_.clear();
  record_store_->Erase();
  log_->Erase();
}

std::optional<std::vector<std::byte>> SimDisk::Contents(std::string_view record) const {
  auto it = records_.find(record);
  if (it == records_.end() || it->second.damaged) return std::nullopt;
  return it->second.contents;
}

void SimDisk::Damage(std::string_view record) {
  auto it = records_.find(record);
  if (it != records_.end()) it->second.damaged = it->second.contents.has_value();
}

void SimDisk::CopyFrom(const SimDisk& other) {
  if (&other == this) {  // Simulates that the records were copied to a new directory.
    birth_ += 2;
    return;
  }
  CopyDirectory(other);
  record_store_->CopyFrom(*other.record_store_);
  log_->CopyFrom(*other.log_);
}

void SimDisk::SetBack(const SimDisk& earlier, SimDiskPart part) {
  was_set_back_ = true;
  if (part != SimDiskPart::kRecordStore) CopyDirectory(earlier);
  if (part == SimDiskPart::kDirectory) return;
  record_store_->CopyFrom(*earlier.record_store_);
  log_->CopyFrom(*earlier.log_);
}

void SimDisk::CopyDirectory(const SimDisk& other) {
  records_.clear();
  for (const auto& [name, record] : other.records_) {
    records_[name].contents = record.contents;
    records_[name].damaged = record.damaged;
  }
}

absl::StatusOr<std::optional<std::vector<std::byte>>> SimDisk::Read(std::string_view name) {
  std::string text(name);
  if (Has(SimDiskFault::kFail)) {
    return absl::UnavailableError(absl::StrCat("reading ", text, ": input/output error"));
  }
  auto record = records_.find(name);
  if (record == records_.end()) return std::optional<std::vector<std::byte>>();
  if (record->second.damaged) {
    return absl::DataLossError(absl::StrCat(text, ": the checksum does not match"));
  }
  return record->second.contents;
}

void SimDisk::Begin(const std::string& name) {
  if (Has(SimDiskFault::kStall)) return;
  auto& write = *records_[name].writes.front();
  write.event = holder_->schedule().After(WriteTime(random_), internal::SimEvent::kDisk, nullptr,
                                          [this, name]() { Finish(name); });
}

absl::Duration SimDisk::WriteTime(Random& random) const {
  int64_t span = absl::ToInt64Nanoseconds(write_max - write_min);
  const absl::Duration least = Has(SimDiskFault::kSlow) ? write_min + slow_by : write_min;
  return least + absl::Nanoseconds(static_cast<int64_t>(
                     random.Below(static_cast<uint64_t>(std::max<int64_t>(span, 0)) + 1)));
}

void SimDisk::Finish(const std::string& name) {
  auto& record = records_[name];
  auto write = record.writes.front();
  write->event = 0;
  // If the disk is stalled, the write starts again when this fault is cleared.
  if (Has(SimDiskFault::kStall)) return;
  record.writes.pop_front();
  auto& process = *holder_;
  process.schedule().Mix(write->contents);
  bool failed = Has(SimDiskFault::kFail) || Has(SimDiskFault::kFull);
  if (!failed || (Has(SimDiskFault::kFail) && random_.Below(2) == 0)) {
    record.contents = std::move(write->contents);
    record.damaged = false;
  }
  const char* error = Has(SimDiskFault::kFull) ? "no space left on device" : "input/output error";
  process.schedule().Wake(process, [write, failed, error, name]() {
    if (write->waiting == nullptr) return;
    if (failed) {
      write->waiting->fulfiller.reject(
          KJ_EXCEPTION(FAILED, "writing a record", name.c_str(), error));
    } else {
      write->waiting->fulfiller.fulfill();
    }
  });
  if (!record.writes.empty()) Begin(name);
}

void SimDisk::Crash(internal::SimProcess& process) {
  if (holder_ != &process) return;
  for (auto& [name, record] : records_) {
    if (record.writes.empty()) continue;
    auto& write = *record.writes.front();
    bool began = write.event != 0;
    for (auto& waiting : record.writes) process.schedule().Cancel(waiting->event);
    uint64_t luck = random_.Below(4);
    if (began && luck < 2) {
      record.contents = std::move(write.contents);
      record.damaged = false;
    } else if (began && luck == 2 && Has(SimDiskFault::kTorn)) {
      // With the fault kTorn, the crash leaves a damaged record. Without this fault, a crash leaves
      // either the old or the new contents.
      record.contents.emplace();
      record.damaged = true;
    }
    record.writes.clear();
  }
  record_store_->Crash(process);
  holder_ = nullptr;
}

}  // namespace troupe
