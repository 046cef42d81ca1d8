#include "troupe/sim/sim_record_store.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kj/debug.h"
#include "troupe/runtime/host.h"
#include "troupe/sim/sim_disk.h"
#include "troupe/sim/sim_process.h"

namespace troupe {
namespace internal {

class SimRecordWait;

// A batch of changes to write. The write continues even if the caller has stopped waiting.
struct SimRecordWrite {
  Host* host;
  enum class Kind { kWrite, kFlush, kClear, kRebuild, kRebuildEmpty } kind;
  std::vector<RecordChange> changes = {};
  std::string gap_prefix = {};
  SimRecordWait* waiting = nullptr;
};

class SimRecordWait {
 public:
  SimRecordWait(kj::PromiseFulfiller<void>& f, std::shared_ptr<SimRecordWrite> write)
      : fulfiller(f), write_(std::move(write)) {
    write_->waiting = this;
  }
  ~SimRecordWait() noexcept { write_->waiting = nullptr; }
  kj::PromiseFulfiller<void>& fulfiller;

 private:
  std::shared_ptr<SimRecordWrite> write_;
};

class SimRecordStore final : public RecordStore {
 public:
  SimRecordStore(SimRecords& records, SimProcess& process) : records_(records), process_(process) {}

  kj::Promise<void> Write(Host& host, std::vector<RecordChange> changes) override {
    return records_.Write(process_, {&host, SimRecordWrite::Kind::kWrite, std::move(changes)});
  }
  kj::Promise<void> Flush(Host& host) override {
    return records_.Write(process_, {&host, SimRecordWrite::Kind::kFlush});
  }
  kj::Promise<void> Clear(Host& host) override {
    return records_.Write(process_, {&host, SimRecordWrite::Kind::kClear});
  }
  kj::Promise<void> Rebuild(Host& host, Keep keep, std::string gap_prefix) override {
    const auto kind = keep == Keep::kReadable ? SimRecordWrite::Kind::kRebuild
                                              : SimRecordWrite::Kind::kRebuildEmpty;
    return records_.Write(process_, {&host, kind, {}, std::move(gap_prefix)});
  }
  kj::Promise<void> Release(Host&, OldFiles old_files) override {
    if (old_files == OldFiles::kLeave) records_.left_stores_ += records_.old_stores_;
    records_.old_stores_ = 0;
    return kj::READY_NOW;
  }
  absl::Status Scan(std::string_view begin, std::string_view end,
                    const std::function<void(std::string_view key, std::string_view value)>& show,
                    size_t bytes_max) override {
    return records_.Scan(records_.contents_, begin, end, show, bytes_max);
  }
  absl::Status ScanBackwards(std::string_view begin, std::string_view end, const Show& show,
                             size_t bytes_max) override {
    return records_.Scan(records_.contents_, begin, end, show, bytes_max, /*backwards=*/true);
  }
  std::shared_ptr<RecordReader> Snapshot() override { return std::make_shared<Copy>(records_); }
  DiskRoom room() override { return records_.Room(); }
  absl::Status damage() const override { return records_.damage_; }

 private:
  struct Copy final : RecordReader {
    explicit Copy(const SimRecords& of) : records(of) {}
    absl::Status Scan(std::string_view begin, std::string_view end,
                      const std::function<void(std::string_view key, std::string_view value)>& show,
                      size_t bytes_max) override {
      if (openings != records.openings_) return absl::AbortedError("the record store was reopened");
      return records.Scan(contents, begin, end, show, bytes_max);
    }
    const SimRecords& records;
    const uint64_t openings = records.openings_;
    const decltype(records.contents_) contents = records.contents_;
  };

  SimRecords& records_;
  SimProcess& process_;
};

}  // namespace internal

namespace {

kj::Exception DiskFailure(const std::string& text) {
  return kj::Exception(kj::Exception::Type::FAILED, __FILE__, __LINE__,
                       kj::heapString(text.c_str()));
}

void Mix(internal::SimSchedule& schedule, std::string_view text) {
  schedule.Mix(std::as_bytes(std::span(text)));
}

void Mix(internal::SimSchedule& schedule, const RecordChange& change) {
  schedule.Mix(change.index());
  if (auto* put = std::get_if<PutRecord>(&change)) {
    Mix(schedule, put->key);
    Mix(schedule, put->value);
  } else if (auto* erase = std::get_if<EraseRecord>(&change)) {
    Mix(schedule, erase->key);
  } else {
    Mix(schedule, std::get<EraseRecords>(change).begin);
    Mix(schedule, std::get<EraseRecords>(change).end);
  }
}

}  // namespace

SimRecords::SimRecords(SimDisk& disk, Random random) : disk_(disk), random_(random) {}
SimRecords::~SimRecords() = default;

kj::Own<RecordStore> SimRecords::Open(internal::SimProcess& process) {
  process_ = &process;
  failed_.clear();
  damage_ = absl::OkStatus();
  return kj::heap<internal::SimRecordStore>(*this, process);
}

void SimRecords::Damage(std::string_view key) {
  if (contents_.contains(key)) damaged_.emplace(key);
}

void SimRecords::Erase() {
  contents_.clear();
  damaged_.clear();
  unflushed_.clear();
}

void SimRecords::CopyFrom(const SimRecords& other) {
  contents_ = other.contents_;
  damaged_ = other.damaged_;
}

absl::Status SimRecords::Scan(
    const std::map<std::string, std::string, std::less<>>& contents, std::string_view begin,
    std::string_view end,
    const std::function<void(std::string_view key, std::string_view value)>& show, size_t bytes_max,
    bool backwards) const {
  if (disk_.Has(SimDiskFault::kFail)) {
    return absl::UnavailableError(
        absl::StrCat("the record store of ", disk_.name_, " cannot be used: input/output error"));
  }
  auto first = contents.lower_bound(begin), last = contents.lower_bound(std::max(begin, end));
  while (first != last) {
    const auto record = backwards ? --last : first++;
    if (damaged_.contains(record->first)) {
      return damage_ = absl::DataLossError(absl::StrCat("the record store of ", disk_.name_,
                                                        " is damaged: checksum mismatch"));
    }
    ++scanned_;
    show(record->first, record->second);
    if (record->second.size() >= bytes_max) break;
    bytes_max -= record->second.size();
  }
  return absl::OkStatus();
}

kj::Promise<void> SimRecords::Write(internal::SimProcess& process,
                                    internal::SimRecordWrite wanted) {
  if (process.dead()) return kj::NEVER_DONE;
  KJ_REQUIRE(process_ == &process, "the disk belongs to another process");
  if (!failed_.empty()) return DiskFailure(failed_);
  auto write = std::make_shared<internal::SimRecordWrite>(std::move(wanted));
  auto promise = kj::newAdaptedPromise<void, internal::SimRecordWait>(write);
  waiting_.push_back(std::move(write));
  Begin();
  return promise;
}

void SimRecords::Begin() {
  if (event_ != 0 || process_ == nullptr) return;
  if (under_way_.empty()) under_way_ = std::exchange(waiting_, {});
  if (under_way_.empty()) return;
  event_ = process_->schedule().After(disk_.WriteTime(random_), internal::SimEvent::kDisk, nullptr,
                                      [this]() { Finish(); });
}

// Like a RocksRecordStore, this one notices a full disk at the next write, or else after kRoomLook.
DiskRoom SimRecords::Room() {
  const DiskRoom otherwise = disk_.Has(SimDiskFault::kLow) ? DiskRoom::kLow : DiskRoom::kEnough;
  if (!disk_.Has(SimDiskFault::kFull) || process_ == nullptr) {
    full_since_.reset();
    return otherwise;
  }
  const absl::Time now = process_->schedule().Now();
  if (!full_since_) full_since_ = now;
  return !under_way_.empty() || now - *full_since_ >= kRoomLook ? DiskRoom::kFull : otherwise;
}

void SimRecords::Finish() {
  event_ = 0;
  // If the disk is stalled or full, the write starts again when this fault is cleared.
  if (disk_.Has(SimDiskFault::kStall) || disk_.Has(SimDiskFault::kFull)) return;
  Writes done = std::exchange(under_way_, {});
  if (disk_.Has(SimDiskFault::kFail)) {
    failed_ =
        absl::StrCat("the record store of ", disk_.name_, " cannot be used: input/output error");
    std::move(waiting_.begin(), waiting_.end(), std::back_inserter(done));
    waiting_.clear();
  }
  for (auto& write : done) {
    for (const RecordChange& change : write->changes) Mix(process_->schedule(), change);
    if (failed_.empty()) Do(*write);
    write->host->PostControl([write, failed = failed_]() {
      if (write->waiting == nullptr) return;
      if (failed.empty()) {
        write->waiting->fulfiller.fulfill();
      } else {
        write->waiting->fulfiller.reject(DiskFailure(failed));
      }
    });
  }
  Begin();
}

void SimRecords::Do(internal::SimRecordWrite& write) {
  using enum internal::SimRecordWrite::Kind;
  if (write.kind == kFlush) return unflushed_.clear();
  if (write.kind == kClear) {
    damage_ = absl::OkStatus();
    ++openings_;
    return Erase();
  }
  if (write.kind == kRebuild || write.kind == kRebuildEmpty) return Rebuild(write);
  auto& before = unflushed_.emplace_back();
  const auto take_out = [&](auto record) {
    before.emplace_back(record->first, std::move(record->second));
    return contents_.erase(record);
  };
  for (RecordChange& change : write.changes) {
    if (auto* put = std::get_if<PutRecord>(&change)) {
      const auto old = contents_.find(put->key);
      old == contents_.end() ? (void)before.emplace_back(put->key, std::nullopt)
                             : (void)take_out(old);
      damaged_.erase(put->key);
      contents_.emplace(std::move(put->key), std::move(put->value));
    } else if (auto* erase = std::get_if<EraseRecord>(&change)) {
      if (const auto old = contents_.find(erase->key); old != contents_.end()) take_out(old);
    } else {
      const auto& range = std::get<EraseRecords>(change);
      auto at = contents_.lower_bound(range.begin);
      while (at != contents_.end() && at->first < range.end) at = take_out(at);
    }
  }
}

// As in a real store, a gap reaches from the last readable record up to the damaged one.
void SimRecords::Rebuild(const internal::SimRecordWrite& write) {
  std::map<std::string, std::string, std::less<>> next;
  std::string gap_begin;
  if (write.kind == internal::SimRecordWrite::Kind::kRebuildEmpty) {
    next[write.gap_prefix] = "\xff";
    contents_.clear();
  }
  for (const auto& [key, value] : contents_) {
    if (damaged_.contains(key)) {
      next[write.gap_prefix + gap_begin] = key + '\0';
    } else {
      next.emplace(key, value);
      gap_begin = key + '\0';
    }
  }
  Erase();
  contents_ = std::move(next);
  damage_ = absl::OkStatus();
  ++openings_;
  ++old_stores_;
}

void SimRecords::Undo() {
  for (auto& changed = unflushed_.back(); !changed.empty(); changed.pop_back()) {
    auto& [key, value] = changed.back();
    value ? (void)contents_.insert_or_assign(key, *std::move(value)) : (void)contents_.erase(key);
  }
  unflushed_.pop_back();
}

void SimRecords::Crash(internal::SimProcess& process) {
  if (process_ != &process) return;
  process.schedule().Cancel(std::exchange(event_, 0));
  if (!disk_.Has(SimDiskFault::kFull) && random_.Chance(0.5)) {
    for (auto& write : under_way_) Do(*write);
  }
  under_way_.clear();
  waiting_.clear();
  for (const uint64_t kept = random_.Below(unflushed_.size() + 1); unflushed_.size() > kept;)
    Undo();
  unflushed_.clear();
  process_ = nullptr;
}

}  // namespace troupe
