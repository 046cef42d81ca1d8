#include "troupe/runtime/tls/stranger_threads.h"

#include <time.h>

#include <algorithm>
#include <chrono>

#include "kj/debug.h"
#include "troupe/runtime/guest_thread.h"
#include "troupe/runtime/usable_cores.h"

namespace troupe {
namespace {

constexpr size_t kStrangerCoresMax = 16;  // Their threads do over 10,000 handshakes a second.
constexpr size_t kSeenMax = 8192;
constexpr std::chrono::milliseconds kAwaitBudget{2};

absl::Duration TimeOn(clockid_t clock) {
  timespec now;
  ::clock_gettime(clock, &now);
  return absl::DurationFromTimespec(now);
}

}  // namespace

struct StrangerThreads::Job {
  StrangerQueue::Work work;
  absl::Duration spent;
  kj::Function<bool()> step;
  Inbox& inbox;
  // Null when nobody waits. Changed only by the loop of `inbox`, under the lock.
  kj::PromiseFulfiller<absl::Duration>* result = nullptr;
};

class StrangerThreads::Waiter {
 public:
  Waiter(kj::PromiseFulfiller<absl::Duration>& result, StrangerThreads& owner, Job job)
      : owner_(owner), job_(std::make_shared<Job>(kj::mv(job))) {
    std::unique_lock lock(owner.mutex_);
    if (owner.threads_.empty()) owner.Start();
    number_ = owner.queue_->Add(job_->work);
    if (!number_) {
      result.reject(
          KJ_EXCEPTION(OVERLOADED, "too many unauthenticated peers wait for this node; try again"));
      return;
    }
    job_->result = &result;
    owner.jobs_[*number_] = job_;
    lock.unlock();
    owner.changed_.notify_one();
  }
  ~Waiter() {
    const std::lock_guard lock(owner_.mutex_);
    job_->result = nullptr;
    if (number_ && owner_.jobs_.erase(*number_) > 0) owner_.queue_->Remove(*number_);
  }

 private:
  StrangerThreads& owner_;
  const std::shared_ptr<Job> job_;
  std::optional<uint64_t> number_;
};

StrangerThreads::~StrangerThreads() {
  {
    const std::lock_guard lock(mutex_);
    ended_ = true;
  }
  changed_.notify_all();
  for (std::thread& thread : threads_) thread.join();
}

kj::Promise<absl::Duration> StrangerThreads::Run(Inbox& inbox, StrangerQueue::Work work,
                                                 absl::Duration spent, kj::Function<bool()> step) {
  return kj::newAdaptedPromise<absl::Duration, Waiter>(
      *this, Job{std::move(work), spent, kj::mv(step), inbox});
}

bool StrangerThreads::IsReplayed(std::string_view bytes) {
  const size_t hash = std::hash<std::string_view>()(bytes);
  const std::lock_guard lock(mutex_);
  seen_.resize(kSeenMax);
  return std::exchange(seen_[hash % kSeenMax], hash) == hash;
}

void StrangerThreads::Start() {
  const size_t cores = std::clamp<size_t>(UsableCores(), 1, kStrangerCoresMax);
  queue_.emplace(static_cast<double>(cores) / 4);
  while (2 * threads_.size() < cores) {
    threads_.push_back(StartGuestThread("unauthenticated", [this] { Serve(); }));
  }
}

void StrangerThreads::Serve() {
  std::unique_lock lock(mutex_);
  while (!ended_) {
    if (const auto number = queue_->Take(absl::UnixEpoch() + TimeOn(CLOCK_MONOTONIC))) {
      Perform(jobs_.extract(*number).mapped(), lock);
    } else if (queue_->empty()) {
      changed_.wait(lock);
    } else {
      changed_.wait_for(lock, kAwaitBudget);
    }
  }
}

void StrangerThreads::Perform(const std::shared_ptr<Job>& job, std::unique_lock<std::mutex>& lock) {
  lock.unlock();
  const absl::Duration before = TimeOn(CLOCK_THREAD_CPUTIME_ID);
  bool proved = false;
  auto error = kj::runCatchingExceptions([&] {
    auto step = kj::mv(job->step);
    proved = step();
  });
  const absl::Duration took = TimeOn(CLOCK_THREAD_CPUTIME_ID) - before;
  lock.lock();
  job->spent += took;
  queue_->Charge(job->work, took);
  if (proved) queue_->Refund(job->work, job->spent);
  if (job->result == nullptr) return;
  // The lock keeps the Waiter alive, and with it the inbox.
  job->inbox.PostControl([job, error = kj::mv(error)]() mutable {
    if (job->result == nullptr) return;
    KJ_IF_MAYBE (e, error) return job->result->reject(kj::mv(*e));
    job->result->fulfill(kj::cp(job->spent));
  });
}

}  // namespace troupe
