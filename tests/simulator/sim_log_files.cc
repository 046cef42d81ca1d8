#include "troupe/sim/sim_log_files.h"

#include <algorithm>
#include <deque>

#include "troupe/sim/sim_disk.h"
#include "troupe/sim/sim_process.h"

namespace troupe {

class SimLogFolder::Access final : public LogFiles {
 public:
  Access(SimLogFolder& folder, internal::SimProcess& process)
      : folder_(folder), files_(folder.files_), process_(process) {}
  ~Access() override { Close(); }

  void Run(std::function<void()> job, absl::Duration pause) override {
    if (closed_ || process_.dead()) return;
    jobs_.emplace_back(std::move(job), pause);
    if (event_ == 0) Schedule(pause);
  }
  void Close() override {
    closed_ = true;
    process_.schedule().Cancel(std::exchange(event_, 0));
  }

  absl::StatusOr<std::vector<uint64_t>> List() override {
    if (Fails()) return Failure();
    std::vector<uint64_t> all;
    for (const auto& [number, file] : files_) all.push_back(number);
    return all;
  }
  absl::StatusOr<std::string> Read(uint64_t file) override {
    if (Fails()) return Failure();
    return files_.at(file).bytes;
  }
  absl::Status Write(uint64_t number, uint64_t offset, std::string_view bytes) override {
    if (process_.dead()) return Failure();
    const bool whole = !Fails() && !Has(SimDiskFault::kFull);
    if (!whole) bytes = bytes.substr(0, folder_.random_.Below(bytes.size()));
    File& file = files_[number];
    if (offset == 0) file = {};
    file.bytes.resize(std::max<size_t>(file.bytes.size(), offset + bytes.size()));
    file.bytes.replace(offset, bytes.size(), bytes);
    file.flushed = std::min<size_t>(file.flushed, offset);
    file.only_cached.erase(file.only_cached.lower_bound(offset),
                           file.only_cached.lower_bound(offset + bytes.size()));
    is_dirty_ = whole;
    if (whole) return absl::OkStatus();
    return Fails() ? Failure() : absl::ResourceExhaustedError("no space left on device");
  }
  absl::Status Flush(uint64_t number) override {
    if (process_.dead()) return Failure();
    File& file = files_.at(number);
    const size_t first = std::exchange(file.flushed, file.bytes.size());
    is_dirty_ = false;
    if (!Fails()) {
      ++folder_.flushes_;
      return absl::OkStatus();
    }
    if (first >= file.bytes.size()) return Failure();
    // The disk may have taken some of the bytes before it failed.
    for (size_t at = first + folder_.random_.Below(file.bytes.size() - first);
         at < file.bytes.size(); ++at) {
      file.only_cached.insert(at);
    }
    return Failure();
  }
  absl::Status DropCache(uint64_t number) override {
    if (Fails()) return Failure();
    files_.at(number).DropCache();
    return absl::OkStatus();
  }
  absl::Status RemoveBefore(uint64_t first) override {
    if (Fails()) return Failure();
    files_.erase(files_.begin(), files_.lower_bound(first));
    return absl::OkStatus();
  }

 private:
  bool Has(SimDiskFault fault) const { return folder_.disk_.Has(fault); }
  bool Fails() const { return process_.dead() || Has(SimDiskFault::kFail); }
  static absl::Status Failure() { return absl::UnavailableError("log: input/output error"); }

  // The job after a write is its flush, which takes the time of the disk.
  void Schedule(absl::Duration pause) {
    pause += is_dirty_ ? folder_.disk_.WriteTime(folder_.random_) : absl::Microseconds(20);
    event_ = process_.schedule().After(pause, internal::SimEvent::kDisk, &process_,
                                       [this] { RunNext(); });
  }
  void RunNext() {
    if (Has(SimDiskFault::kStall)) return Schedule(absl::Milliseconds(20));
    const auto job = std::move(jobs_.front().first);
    jobs_.pop_front();
    job();
    event_ = 0;
    if (!jobs_.empty()) Schedule(jobs_.front().second);
  }

  SimLogFolder& folder_;
  std::map<uint64_t, File>& files_;
  internal::SimProcess& process_;
  std::deque<std::pair<std::function<void()>, absl::Duration>> jobs_;
  internal::SimSchedule::Id event_ = 0;
  bool is_dirty_ = false;
  bool closed_ = false;
};

void SimLogFolder::File::DropCache() {
  for (const size_t at : std::exchange(only_cached, {})) {
    if (at < bytes.size()) bytes[at] = '\0';
  }
}

std::unique_ptr<LogFiles> SimLogFolder::Open(internal::SimProcess& process) {
  return std::make_unique<Access>(*this, process);
}

// A disk writes its sectors in any order, so a later part may survive without an earlier one.
void SimLogFolder::LosePower() {
  std::erase_if(files_,
                [&](auto& file) { return file.second.flushed == 0 && random_.Chance(0.5); });
  for (auto& [number, file] : files_) {
    file.DropCache();
    const size_t flushed = std::min(file.flushed, file.bytes.size());
    const size_t unflushed = file.bytes.size() - flushed;
    const uint64_t luck = random_.Below(4);
    if (luck == 0) file.bytes.resize(flushed);
    if (luck == 1) file.bytes.resize(flushed + random_.Below(unflushed + 1));
    if (luck == 2) std::fill_n(file.bytes.begin() + flushed, random_.Below(unflushed + 1), '\0');
    file.flushed = file.bytes.size();
  }
}

void SimLogFolder::CopyFrom(const SimLogFolder& other) {
  files_ = other.files_;
  for (auto& [number, file] : files_) {
    file.flushed = file.bytes.size();
    file.only_cached.clear();
  }
}

}  // namespace troupe
