#include "troupe/runtime/work_pool.h"

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kj/debug.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/thread_name.h"
#include "troupe/runtime/thread_owner.h"
#include "troupe/runtime/user_code.h"
#include "troupe/runtime/user_threads.h"

namespace troupe {
namespace {

constexpr std::chrono::seconds kFarewell{2};

}  // namespace

struct WorkPool::Job {
  kj::Maybe<kj::Function<void()>> work;  // Null once a thread has taken it.
  kj::Maybe<kj::Exception> error;        // What `work` threw.
  Host* host = nullptr;                  // Null when nobody waits for the result.
  Waiter* waiter = nullptr;              // Used only on the Host's loop.
  Share* share = nullptr;
};

struct WorkPool::Share {
  size_t running = 0;  // Includes its jobs in State::ready.
  std::deque<std::shared_ptr<Job>> waiting;
};

struct WorkPool::State {
  State(size_t threads_max, size_t waiting_max)
      : threads_max(threads_max), waiting_max(waiting_max) {}

  kj::Exception Refusal(const UserCode& code) const {
    const std::string text =
        absl::StrCat(code ? absl::StrCat("for actors of type ", code.owner().type_name, ", ") : "",
                     "all ", threads_max, " threads for Offload() are busy, and ", waiting_max,
                     " pieces of work wait; try again later, or combine small pieces of work");
    return {kj::Exception::Type::OVERLOADED, __FILE__, __LINE__, kj::heapString(text.c_str())};
  }
  // Gives the place of a job that has ended to the next job of its share.
  void HandOn(Share& share) {
    if (share.waiting.empty()) {
      --share.running;
      return;
    }
    ready.push_back(std::move(share.waiting.front()));
    share.waiting.pop_front();
  }

  std::mutex mutex;
  std::condition_variable work_is_there;
  std::condition_variable idle;
  std::map<uint64_t, Share> shares;        // By the id of the actor type, or 0 for other work.
  std::deque<std::shared_ptr<Job>> ready;  // There is a free thread for each of these.
  const size_t threads_max;                // Of each share.
  const size_t waiting_max;
  size_t threads = 0;
  size_t free = 0;  // Number of threads that wait for work.
  bool ended = false;
};

class WorkPool::Waiter {
 public:
  Waiter(kj::PromiseFulfiller<void>& fulfiller, std::shared_ptr<State> state,
         std::shared_ptr<Job> job)
      : fulfiller_(fulfiller), state_(std::move(state)), job_(std::move(job)) {
    job_->waiter = this;
  }
  ~Waiter() {
    // Declared before the lock, so that the work is destroyed after unlocking.
    kj::Maybe<kj::Function<void()>> dropped;
    std::lock_guard lock(state_->mutex);
    job_->host = nullptr;
    job_->waiter = nullptr;
    dropped = kj::mv(job_->work);
    job_->work = nullptr;
  }
  void Done() {
    KJ_IF_MAYBE (e, job_->error) {
      fulfiller_.reject(kj::mv(*e));
    } else {
      fulfiller_.fulfill();
    }
  }

 private:
  kj::PromiseFulfiller<void>& fulfiller_;
  const std::shared_ptr<State> state_;
  const std::shared_ptr<Job> job_;
};

WorkPool::WorkPool(size_t threads, size_t waiting)
    : state_(std::make_shared<State>(threads, waiting)) {}

WorkPool::~WorkPool() noexcept {
  std::unique_lock lock(state_->mutex);
  state_->ended = true;
  state_->ready.clear();
  for (auto& [type, share] : state_->shares) share.waiting.clear();
  state_->work_is_there.notify_all();
  state_->idle.wait_for(lock, kFarewell, [this] { return state_->threads == 0; });
}

kj::Promise<void> WorkPool::Run(Host& host, kj::Function<void()> work) {
  auto job = std::make_shared<Job>();
  job->work = kj::Function<void()>(ThreadOwner::Inherit(kj::mv(work)));
  job->host = &host;
  const UserCode code = UserCode::Current();
  // Declared before the lock, which its destructor takes.
  auto promise = kj::newAdaptedPromise<void, Waiter>(state_, job);
  std::lock_guard lock(state_->mutex);
  Share& share = state_->shares[code ? code.owner().type : 0];
  job->share = &share;
  if (share.running >= state_->threads_max) {
    if (share.waiting.size() >= state_->waiting_max) return state_->Refusal(code);
    share.waiting.push_back(kj::mv(job));
    return promise;
  }
  if (state_->free <= state_->ready.size()) {
    std::thread([state = state_] { Serve(state); }).detach();
    ++state_->threads;
    ++state_->free;
  }
  ++share.running;
  state_->ready.push_back(kj::mv(job));
  state_->work_is_there.notify_one();
  return promise;
}

void WorkPool::Serve(const std::shared_ptr<State>& state) {
  SetThreadName("offload");
  BeginUserThread();
  std::unique_lock lock(state->mutex);
  // A thread ends if enough others are idle.
  while (state->free <= state->ready.size() + state->threads_max) {
    state->work_is_there.wait(lock, [&] { return state->ended || !state->ready.empty(); });
    if (state->ended) break;
    auto job = std::move(state->ready.front());
    state->ready.pop_front();
    auto taken = kj::mv(job->work);
    job->work = nullptr;
    if (taken != nullptr) {  // Otherwise the caller has dropped the promise.
      --state->free;
      lock.unlock();
      auto error = kj::runCatchingExceptions([&] { KJ_ASSERT_NONNULL(taken)(); });
      taken = nullptr;
      lock.lock();
      ++state->free;
      job->error = kj::mv(error);
    }
    state->HandOn(*job->share);
    if (job->host == nullptr) continue;
    // Post while holding the lock, because the lock keeps the Host alive: the Host is destroyed
    // only after the job's Waiter, and the Waiter's destructor has to take this lock.
    job->host->PostControl([job] {
      if (job->waiter != nullptr) job->waiter->Done();
    });
  }
  --state->free;
  --state->threads;
  // This thread may have been meant for a job that is ready.
  if (!state->ready.empty()) state->work_is_there.notify_one();
  state->idle.notify_all();
}

}  // namespace troupe
