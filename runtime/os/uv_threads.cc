#include "troupe/runtime/os/uv_threads.h"

#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <future>
#include <mutex>
#include <thread>

#include "kj/debug.h"
#include "troupe/runtime/os/uv_host.h"
#include "troupe/runtime/thread_name.h"
#include "troupe/runtime/thread_owner.h"

namespace troupe {
namespace {

void LowerPriorityOfThread() {
  constexpr int kLowerBy = 5;  // A thread of normal priority then gets three times as much time.
  const auto self = static_cast<id_t>(::gettid());
  ::setpriority(PRIO_PROCESS, self, ::getpriority(PRIO_PROCESS, self) + kLowerBy);
}

}  // namespace

// What the threads of one machine share. A thread that outlives the machine keeps it alive.
struct UvThreads::Shared {
  Shared(LogSink& log, std::string node, std::shared_ptr<Security> security)
      : log(log), node(std::move(node)), security(std::move(security)) {}

  LogSink& log;
  const std::string node;
  const std::shared_ptr<Security> security;
  WorkPool pool;
  std::mutex mutex;  // Guards `running` and `closed`.
  std::condition_variable ended;
  size_t running = 0;
  bool closed = false;
};

class UvThreads::Thread final : public BlockingThread,
                                public ThreadInbox,
                                public std::enable_shared_from_this<Thread> {
 public:
  Thread(std::shared_ptr<Shared> shared, ThreadBody body)
      : shared_(std::move(shared)),
        body_(kj::mv(body)),
        host_(shared_->log, shared_->node, shared_->pool, *shared_->security) {}
  ~Thread() noexcept override {}

  // The thread's main function. Starts the event loop, and reports the result through `entered`:
  // null on success, or else the exception. On success, then runs the thread's body.
  void Run(const ThreadOptions& options, std::promise<kj::Maybe<kj::Exception>> entered) {
    SetThreadName(options.name);
    const ThreadOwner::Scope scope(std::move(owner_));
    auto error = kj::runCatchingExceptions([this] {
      host_.Enter();
      host_.port().UseExactTimer();
    });
    const bool has_loop = error == nullptr;
    entered.set_value(kj::mv(error));
    if (has_loop) {
      if (options.priority == ThreadOptions::Priority::kLow) LowerPriorityOfThread();
      internal::RunThreadBody(*this, kj::mv(body_));
    }
    host_.Leave();
    const std::lock_guard lock(shared_->mutex);
    --shared_->running;
    shared_->ended.notify_all();
  }
  void Stop() {
    stopped_ = true;
    Post([this] { Unpark(); });
  }

  Host& host() override { return host_; }
  std::shared_ptr<ThreadInbox> inbox() override { return shared_from_this(); }
  bool Post(kj::Function<void()> work) override { return host_.PostControl(kj::mv(work)); }
  bool stopped() const override { return stopped_; }
  void Park() override {
    if (stopped_) throw ThreadStopped();
    auto parked = kj::newPromiseAndFulfiller<void>();
    unpark_ = parked.fulfiller.get();
    parked.promise.wait(host_.wait_scope());
    if (stopped_) throw ThreadStopped();
  }
  void Unpark() override {
    if (auto* unpark = std::exchange(unpark_, nullptr)) unpark->fulfill();
  }

 private:
  const std::shared_ptr<Shared> shared_;
  ThreadOwner::Shared owner_ = ThreadOwner::Current();
  ThreadBody body_;
  UvHost host_;
  std::atomic<bool> stopped_ = false;
  kj::PromiseFulfiller<void>* unpark_ = nullptr;  // Null unless the thread is parked.
};

class UvThreads::Handle final : public ThreadHandle {
 public:
  explicit Handle(std::shared_ptr<Thread> thread) : thread_(std::move(thread)) {}
  ~Handle() noexcept(false) override { thread_->Stop(); }
  std::shared_ptr<ThreadInbox> inbox() override { return thread_; }

 private:
  const std::shared_ptr<Thread> thread_;
};

UvThreads::UvThreads(LogSink& log, std::string node, std::shared_ptr<Security> security)
    : shared_(std::make_shared<Shared>(log, std::move(node), std::move(security))) {}

void UvThreads::Close() {
  std::unique_lock lock(shared_->mutex);
  shared_->closed = true;
  shared_->ended.wait_for(lock, std::chrono::seconds(2), [&] { return shared_->running == 0; });
}

kj::Own<ThreadHandle> UvThreads::Start(ThreadOptions options, ThreadBody body) {
  auto thread = std::make_shared<Thread>(shared_, kj::mv(body));
  std::promise<kj::Maybe<kj::Exception>> entered;
  auto error = entered.get_future();
  {
    const std::lock_guard lock(shared_->mutex);
    KJ_REQUIRE(!shared_->closed, "no thread can start, because the node exits");
    std::thread(&Thread::Run, thread, std::move(options), std::move(entered)).detach();
    ++shared_->running;
  }
  KJ_IF_MAYBE (e, error.get()) Throw(kj::mv(*e));
  return kj::heap<Handle>(std::move(thread));
}

}  // namespace troupe
