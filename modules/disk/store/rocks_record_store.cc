#include "troupe/disk/store/rocks_record_store.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "kj/debug.h"
#include "kj/exception.h"
#include "kj/string.h"
#include "troupe/disk/store/record_files.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/thread_name.h"

namespace troupe {
namespace {

constexpr std::chrono::hours kAgeEvery(1);
constexpr int kLooksUntilSaid = 40;
using Time = std::chrono::steady_clock::time_point;

size_t BytesOf(const RecordChange& change) {
  if (auto* put = std::get_if<PutRecord>(&change)) return put->key.size() + put->value.size();
  if (auto* erase = std::get_if<EraseRecord>(&change)) return erase->key.size();
  const auto& range = std::get<EraseRecords>(change);
  return range.begin.size() + range.end.size();
}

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
  std::vector<RecordChange> changes;
  size_t bytes = 0;
  Host* host = nullptr;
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

RocksRecordStore::RocksRecordStore(std::string path, std::function<void()> on_full,
                                   uint64_t memory_bytes)
    : files_(std::make_shared<RecordFiles>(std::move(path), memory_bytes)),
      on_full_(std::move(on_full)) {}

RocksRecordStore::~RocksRecordStore() noexcept(false) { Close(); }

void RocksRecordStore::Close() {
  files_->EndScans();
  {
    std::lock_guard lock(mutex_);
    ended_ = true;
    changed_.notify_one();
  }
  if (writer_.joinable()) writer_.join();
  files_->Close();
}

kj::Promise<void> RocksRecordStore::Write(Host& host, std::vector<RecordChange> changes) {
  auto job = std::make_shared<Job>();
  for (const RecordChange& change : changes) job->bytes += BytesOf(change);
  job->changes = std::move(changes);
  job->host = &host;
  auto promise = kj::newAdaptedPromise<void, Waiter>(job);
  std::lock_guard lock(mutex_);
  if (ended_) return KJ_EXCEPTION(FAILED, "the record store is closed");
  waiting_.push_back(std::move(job));
  if (!writer_.joinable()) writer_ = std::thread([this] { Run(); });
  changed_.notify_one();
  return promise;
}

absl::Status RocksRecordStore::Scan(
    std::string_view begin, std::string_view end,
    const std::function<void(std::string_view key, std::string_view value)>& show,
    size_t bytes_max) {
  // A scan may have to open the store, which fails while the disk is full. This failure comes
  // before the first call of `show`, so the scan can be repeated.
  absl::Status scanned = files_->Scan(begin, end, show, bytes_max);
  for (int looks = 0; absl::IsResourceExhausted(scanned); ++looks) {
    if (looks % kLooksUntilSaid == 0) on_full_();
    if (!WaitForRoom()) break;
    scanned = files_->Scan(begin, end, show, bytes_max);
  }
  return scanned;
}

std::shared_ptr<RecordReader> RocksRecordStore::Snapshot() {
  return std::make_shared<RocksSnapshot>(files_);
}

absl::Duration RocksRecordStore::Unfinished() const {
  const auto since = writes_since_.load();
  if (full_ || since == Time()) return absl::ZeroDuration();
  return absl::FromChrono(std::chrono::steady_clock::now() - since);
}

void RocksRecordStore::Run() {
  SetThreadName("records");
  for (Jobs jobs = TakeBatch(); !jobs.empty(); jobs = TakeBatch()) {
    WriteBatch(jobs);
    AgeFiles();
  }
}

void RocksRecordStore::AgeFiles() {
  const Time now = std::chrono::steady_clock::now();
  if (now < aged_ + kAgeEvery || !failed_.ok()) return;
  aged_ = now;
  files_->Age();
}

// Waits for writes, and returns a batch of them. Returns an empty batch when the store is being
// closed. While there are no writes, checks now and then whether the disk is full. Other nodes must
// know this even if nobody writes here, because this node cannot take over shards from them while
// its disk is full.
RocksRecordStore::Jobs RocksRecordStore::TakeBatch() {
  std::unique_lock lock(mutex_);
  while (!changed_.wait_for(lock, absl::ToChronoMilliseconds(kRoomLook),
                            [this] { return ended_ || !waiting_.empty(); })) {
    lock.unlock();  // A disk that has failed may take long to answer.
    full_ = absl::IsResourceExhausted(files_->CheckRoom());
    AgeFiles();
    lock.lock();
  }
  Jobs jobs;
  size_t bytes = 0;
  while (!waiting_.empty()) {
    bytes += waiting_.front()->bytes;
    if (!jobs.empty() && bytes > kBatchBytesMax) break;
    jobs.push_back(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  return jobs;
}

void RocksRecordStore::WriteBatch(const Jobs& jobs) {
  if (failed_.ok()) {
    std::vector<RecordChange> changes;
    for (const auto& job : jobs) {
      std::move(job->changes.begin(), job->changes.end(), std::back_inserter(changes));
      job->changes.clear();
    }
    writes_since_ = std::chrono::steady_clock::now();
    failed_ = files_->Write(changes);
    // While the disk is full, tries to write the same changes again, before any later changes. The
    // callers keep waiting for the result.
    while (absl::IsResourceExhausted(failed_) && (full_ = true) && WaitForRoom()) {
      failed_ = files_->Write(changes);
    }
    full_ = false;
    writes_since_ = Time();
  }
  Resolve(jobs, failed_);
}

bool RocksRecordStore::WaitForRoom() {
  std::unique_lock lock(mutex_);
  return !changed_.wait_for(lock, absl::ToChronoMilliseconds(kRoomLook), [this] { return ended_; });
}

// Tells the callers the result of their writes, with a single post to each event loop.
void RocksRecordStore::Resolve(const Jobs& jobs, const absl::Status& status) {
  std::vector<std::pair<Host*, Jobs>> by_host;
  for (const auto& job : jobs) {
    auto of_host = std::find_if(by_host.begin(), by_host.end(),
                                [&](const auto& entry) { return entry.first == job->host; });
    if (of_host == by_host.end()) of_host = by_host.insert(by_host.end(), {job->host, {}});
    of_host->second.push_back(job);
  }
  for (auto& [host, done] : by_host) {
    // PostControl() fails if the Host's loop has stopped. Then nobody waits for the result.
    host->PostControl([status, done = std::move(done)] {
      for (const auto& job : done) {
        if (job->waiter != nullptr) job->waiter->Done(status);
      }
    });
  }
}

}  // namespace troupe
