#include "troupe/disk/store/rocks_record_store.h"

#include <chrono>
#include <utility>

#include "kj/debug.h"
#include "kj/exception.h"
#include "kj/string.h"
#include "troupe/disk/store/record_files.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/invariant.h"
#include "troupe/runtime/thread_name.h"

namespace troupe {
namespace {

constexpr std::chrono::hours kAgeEvery(1);
using Time = std::chrono::steady_clock::time_point;

class RocksSnapshot final : public RecordReader {
 public:
  explicit RocksSnapshot(std::shared_ptr<RecordFiles> files) : files_(std::move(files)) {}
  ~RocksSnapshot() noexcept override { files_->ReleaseSnapshot(number_); }
  absl::Status Scan(std::string_view begin, std::string_view end,
                    const std::function<void(std::string_view key, std::string_view value)>& show,
                    size_t bytes_max) override {
    return files_->Scan(begin, end, show, bytes_max, number_);
  }

 private:
  const std::shared_ptr<RecordFiles> files_;
  const uint64_t number_ = files_->TakeSnapshot();
};

}  // namespace

struct RocksRecordStore::Job {
  Kind kind;
  std::function<absl::Status(RecordFiles&)> work;
  Host* host;
  Waiter* waiter = nullptr;  // Used only on the Host's loop. Null when nobody waits for the result.
};

class RocksRecordStore::Waiter {
 public:
  Waiter(kj::PromiseFulfiller<void>& fulfiller, std::shared_ptr<Job> job)
      : fulfiller_(fulfiller), job_(std::move(job)) {
    job_->waiter = this;
  }
  ~Waiter() noexcept { job_->waiter = nullptr; }
  void Done(const absl::Status& status) {
    if (status.ok()) {
      fulfiller_.fulfill();
    } else {
      fulfiller_.reject(kj::Exception(kj::Exception::Type::FAILED, __FILE__, __LINE__,
                                      kj::heapString(std::string(status.message()).c_str())));
    }
  }

 private:
  kj::PromiseFulfiller<void>& fulfiller_;
  const std::shared_ptr<Job> job_;
};

RocksRecordStore::RocksRecordStore(std::string path, uint64_t memory_bytes)
    : files_(std::make_shared<RecordFiles>(std::move(path), memory_bytes)) {}

RocksRecordStore::~RocksRecordStore() noexcept(false) { Close(); }

void RocksRecordStore::Close() {
  files_->EndScans();
  {
    std::lock_guard lock(mutex_);
    ended_ = true;
    changed_.notify_one();
  }
  if (writer_.joinable()) writer_.join();
  {
    std::lock_guard lock(mutex_);
    // The writer has taken each job that Add() has accepted, so no write is dropped in silence.
    TROUPE_INVARIANT(waiting_.empty(), waiting_.size());
  }
  files_->Close();
}

kj::Promise<void> RocksRecordStore::Write(Host& host, std::vector<RecordChange> changes) {
  return Add(host, Kind::kChange,
             [changes = std::move(changes)](RecordFiles& files) { return files.Write(changes); });
}
kj::Promise<void> RocksRecordStore::Flush(Host& host) {
  return Add(host, Kind::kChange, &RecordFiles::Flush);
}
kj::Promise<void> RocksRecordStore::Clear(Host& host) {
  return Add(host, Kind::kReplace, &RecordFiles::Clear);
}
kj::Promise<void> RocksRecordStore::Rebuild(Host& host, Keep keep, std::string gap_prefix) {
  return Add(host, Kind::kReplace, [keep, prefix = std::move(gap_prefix)](RecordFiles& files) {
    return files.Rebuild(keep, prefix);
  });
}
kj::Promise<void> RocksRecordStore::Release(Host& host, OldFiles old_files) {
  return Add(host, Kind::kChange, [old_files](RecordFiles& files) {
    files.Release(old_files);
    return absl::OkStatus();
  });
}

kj::Promise<void> RocksRecordStore::Add(Host& host, Kind kind,
                                        std::function<absl::Status(RecordFiles&)> work) {
  auto job = std::make_shared<Job>(Job{kind, std::move(work), &host});
  auto promise = kj::newAdaptedPromise<void, Waiter>(job);
  std::lock_guard lock(mutex_);
  if (ended_) return KJ_EXCEPTION(FAILED, "the record store is closed");
  waiting_.push_back(std::move(job));
  changed_.notify_one();
  return promise;
}

absl::Status RocksRecordStore::Scan(
    std::string_view begin, std::string_view end,
    const std::function<void(std::string_view key, std::string_view value)>& show,
    size_t bytes_max) {
  return files_->Scan(begin, end, show, bytes_max);
}

absl::Status RocksRecordStore::ScanBackwards(std::string_view begin, std::string_view end,
                                             const Show& show, size_t bytes_max) {
  return files_->Scan(begin, end, show, bytes_max, 0, RecordFiles::Direction::kBackwards);
}

std::shared_ptr<RecordReader> RocksRecordStore::Snapshot() {
  return std::make_shared<RocksSnapshot>(files_);
}

absl::Status RocksRecordStore::damage() const { return files_->damage(); }

uint64_t RocksRecordStore::room_bytes() const { return files_->room_bytes(); }

void RocksRecordStore::Run() {
  SetThreadName("records");
  while (const std::shared_ptr<Job> job = TakeJob()) {
    if (failed_.ok() || job->kind == Kind::kReplace) {
      // While the disk is full, the same job is tried again, before any later one.
      while (absl::IsResourceExhausted(failed_ = job->work(*files_))) {
        room_ = DiskRoom::kFull;
        if (!WaitForRoom()) break;
      }
    }
    job->work = nullptr;
    // PostControl() fails if the Host's loop has stopped. Then nobody waits for the result.
    job->host->PostControl([job, status = failed_] {
      if (job->waiter != nullptr) job->waiter->Done(status);
    });
  }
}

// Waits for the next job. Returns null when the store is being closed. Measures the room even if
// nobody writes here, because a node whose disk is full cannot take over shards from others.
std::shared_ptr<RocksRecordStore::Job> RocksRecordStore::TakeJob() {
  const auto look_every = absl::ToChronoMilliseconds(kRoomLook);
  for (;;) {
    const Time now = std::chrono::steady_clock::now();
    if (now >= looked_ + look_every) {
      looked_ = now;
      room_ = files_->LookAtRoom();
    }
    if (now >= aged_ + kAgeEvery && failed_.ok()) {
      aged_ = now;
      files_->Age();
    }
    std::unique_lock lock(mutex_);
    changed_.wait_until(lock, looked_ + look_every, [this] { return ended_ || !waiting_.empty(); });
    if (waiting_.empty() && ended_) return nullptr;
    if (waiting_.empty()) continue;
    auto job = std::move(waiting_.front());
    waiting_.pop_front();
    return job;
  }
}

bool RocksRecordStore::WaitForRoom() {
  std::unique_lock lock(mutex_);
  return !changed_.wait_for(lock, absl::ToChronoMilliseconds(kRoomLook), [this] { return ended_; });
}

}  // namespace troupe
