#include "troupe/sim/sim_redo_files.h"

#include <algorithm>
#include <deque>

#include "absl/strings/str_cat.h"
#include "troupe/sim/sim_disk.h"
#include "troupe/sim/sim_process.h"

namespace troupe {

class SimRedoFolder::Access final : public RedoFiles {
 public:
  Access(SimRedoFolder& folder, internal::SimProcess& process)
      : folder_(folder), files_(folder.files_), process_(process) {}
  ~Access() override { EndJobs(); }

  void Run(Lane lane, std::function<void()> job) override {
    if (ended_ || process_.dead()) return;
    Queue& queue = lanes_[lane];
    queue.jobs.push_back(std::move(job));
    if (queue.event == 0) Schedule(lane, absl::ZeroDuration());
  }
  void EndJobs() override {
    ended_ = true;
    for (auto& [lane, queue] : lanes_) process_.schedule().Cancel(std::exchange(queue.event, 0));
  }

  std::string CacheId() override {
    return absl::StrCat(folder_.disk_.name_, folder_.power_losses_);
  }
  uint64_t RoomBytes() override {
    uint64_t room = Has(SimDiskFault::kFull) ? 0 : folder_.capacity_bytes;
    for (const auto& [name, file] : files_) room -= std::min<uint64_t>(room, file->bytes.size());
    return room;
  }

  absl::StatusOr<std::vector<std::string>> List() override {
    if (Fails()) return Failure();
    std::vector<std::string> names;
    for (const auto& [name, file] : files_) names.push_back(name);
    return names;
  }
  absl::Status Read(const std::string& name, uint64_t offset, size_t size,
                    std::string& out) override {
    if (Fails()) return Failure();
    out.append(files_.at(name)->bytes, offset, size);
    return absl::OkStatus();
  }
  absl::Status Append(const std::string& name, std::string_view bytes) override {
    if (process_.dead()) return Failure();
    const bool whole = !Fails() && !Has(SimDiskFault::kFull);
    auto& file = files_[name];
    if (file == nullptr) file = std::make_shared<File>();
    file->bytes += whole ? bytes : bytes.substr(0, folder_.random_.Below(bytes.size() + 1));
    if (whole) return absl::OkStatus();
    return Fails() ? Failure() : absl::ResourceExhaustedError("no space left on device");
  }
  absl::Status Rename(const std::string& from, const std::string& to) override {
    if (Fails()) return Failure();
    files_[to] = files_.at(from);
    return Remove(from);
  }
  absl::Status Remove(const std::string& name) override {
    if (process_.dead() || (Fails() && files_.contains(name))) return Failure();
    files_.erase(name);
    return absl::OkStatus();
  }
  absl::Status Flush(const std::string& name) override {
    if (Fails()) return Failure();
    if (name.empty()) folder_.flushed_ = files_;
    if (const auto at = files_.find(name); at != files_.end())
      at->second->flushed = at->second->bytes.size();
    return absl::OkStatus();
  }

 private:
  struct Queue {
    std::deque<std::function<void()>> jobs;
    internal::SimSchedule::Id event = 0;
  };

  bool Has(SimDiskFault fault) const { return folder_.disk_.Has(fault); }
  bool Fails() const { return process_.dead() || Has(SimDiskFault::kFail); }
  static absl::Status Failure() { return absl::UnavailableError("redo: input/output error"); }

  void Schedule(Lane lane, absl::Duration least) {
    if (lane == Lane::kWriting && Has(SimDiskFault::kSlow)) least += folder_.disk_.slow_by;
    const auto delay = least + absl::Microseconds(10 + folder_.random_.Below(300));
    lanes_[lane].event = process_.schedule().After(delay, internal::SimEvent::kDisk, &process_,
                                                   [this, lane] { RunNext(lane); });
  }
  void RunNext(Lane lane) {
    if (lane == Lane::kWriting && Has(SimDiskFault::kStall))
      return Schedule(lane, absl::Milliseconds(20));
    Queue& queue = lanes_[lane];
    const auto job = std::move(queue.jobs.front());
    queue.jobs.pop_front();
    job();
    queue.event = 0;
    if (!queue.jobs.empty()) Schedule(lane, absl::ZeroDuration());
  }

  SimRedoFolder& folder_;
  Folder& files_;
  internal::SimProcess& process_;
  std::map<Lane, Queue> lanes_;
  bool ended_ = false;
};

std::unique_ptr<RedoFiles> SimRedoFolder::Open(internal::SimProcess& process) {
  return std::make_unique<Access>(*this, process);
}

void SimRedoFolder::LosePower() {
  ++power_losses_;
  if (random_.Chance(0.5)) files_ = flushed_;
  for (const auto& [name, file] : files_) {
    const size_t flushed = std::min(file->flushed, file->bytes.size());
    file->bytes.resize(file->flushed = flushed + random_.Below(file->bytes.size() - flushed + 1));
  }
  flushed_ = files_;
}

void SimRedoFolder::Erase() {
  files_.clear();
  flushed_.clear();
}

void SimRedoFolder::CopyFrom(const SimRedoFolder& other) {
  Erase();
  for (const auto& [name, file] : other.files_)
    files_[name] = flushed_[name] = std::make_shared<File>(File{file->bytes, file->bytes.size()});
}

bool SimRedoFolder::IsMarked() const {
  return std::ranges::any_of(files_,
                             [](const auto& file) { return file.first.starts_with("whole-"); });
}

std::map<std::string, std::string*> SimRedoFolder::Files() {
  std::map<std::string, std::string*> all;
  for (const auto& [name, file] : files_) all[name] = &file->bytes;
  return all;
}

}  // namespace troupe
