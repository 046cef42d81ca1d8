#include "troupe/compute/bags/task_threads.h"

#include <deque>
#include <mutex>
#include <optional>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kTaskThreadRests = absl::Seconds(5);
// Starting a thread or child process may fail only briefly, for example for lack of memory. So at
// first the worker just gives such tasks back. Only when starts have failed for this long does it
// report that it is unable to run them.
constexpr absl::Duration kWorkerUnableAfter = absl::Seconds(30);
// A child process that has had no task for this long is ended, to free its memory. The limit is not
// shorter because a new child may take long to start.
constexpr absl::Duration kTaskProcessIdleMax = absl::Minutes(1);
// A task is old after this time. Before, other bags rather wait for it than share its core.
constexpr absl::Duration kTaskOldAfter = absl::Seconds(10);
// How many tasks may run beyond the regular number. Few, because each may need much memory.
constexpr size_t kSpareTasksMax = 4;
constexpr size_t kSpareThreadsMax = 64;  // A stopped task may keep its thread for ever.

}  // namespace

struct TaskThreads::Shared {
  using Queue = std::deque<std::shared_ptr<HeldTask>>;
  struct Slot {
    std::shared_ptr<HeldTask> running;
    BlockingThread* idle = nullptr;  // Set while the thread waits for a task.
    bool failed = false;             // The thread could not start a process for its last task.
    bool resting = false;

    bool stuck() const { return running != nullptr && running->stopped; }
    bool busy() const { return resting || (running != nullptr && !running->stopped); }
  };

  // These four need the mutex.
  size_t Count(auto which) const { return std::ranges::count_if(slots, which); }
  size_t Regular() const {
    const size_t lost = std::max(Count(&Slot::stuck), kSpareThreadsMax) - kSpareThreadsMax;
    return options.how.threads - std::min(lost, options.how.threads);
  }
  bool HasSpareFor(absl::Time now, const std::string& bag) const {
    const size_t old = Count([&](const Slot& slot) {
      return slot.busy() && !slot.resting && now - slot.running->started_at >= kTaskOldAfter &&
             slot.running->shared->bag != bag;
    });
    return old >= options.how.threads && old < Regular() + kSpareTasksMax &&
           old == Count(&Slot::busy);
  }
  // Returns the first task of the queue that may start now.
  Queue::iterator NextTask(absl::Time now) {
    if (Count(&Slot::busy) < Regular()) return queue.begin();
    return std::ranges::find_if(queue,
                                [&](auto& task) { return HasSpareFor(now, task->shared->bag); });
  }

  // Call this, with the mutex held, when no thread or child process could be started for a task.
  // Returns the outcome to report: kReturned at first, kUnable if the worker has failed for long.
  RunOutcome OnFailedStart(absl::Time now, std::string why) {
    failing_since = std::min(failing_since, now);
    const auto works = [](const Slot& slot) { return slot.running != nullptr && !slot.failed; };
    if (now - failing_since >= kWorkerUnableAfter && std::ranges::none_of(slots, works)) {
      return {RunOutcome::Kind::kUnable, std::move(why)};
    }
    return {RunOutcome::Kind::kReturned};
  }

  TaskThreadsOptions options;
  std::function<void(HeldTasks)> on_done;  // Only the Host's loop uses it.

  std::mutex mutex;  // Guards the rest.
  Host* host;        // Null once the TaskThreads object is gone.
  Queue queue;
  HeldTasks done;
  std::vector<Slot> slots;                            // One for each thread.
  absl::Time failing_since = absl::InfiniteFuture();  // No task has run since this failed start.
};

// One task thread.
class TaskThreads::Runner final : public TaskContext {
 public:
  Runner(std::shared_ptr<Shared> shared, size_t slot, BlockingThread& thread)
      : shared_(std::move(shared)), slot_(slot), thread_(thread) {}

  void Run() {
    while (!thread_.stopped()) {
      SwapTask();
      if (task_ == nullptr) {
        AwaitTask();
        continue;
      }
      task_->outcome = RunHeldTask();
      task_->took = thread_.host().clock().Now() - task_->started_at;
      if (task_->outcome.kind == RunOutcome::Kind::kUnable) ReturnTaskAndRest();
    }
  }

  const std::string& bag() const override { return task_->shared->bag; }
  uint64_t number() const override { return task_->number; }
  const std::string& common() const override { return task_->shared->common; }
  const std::string& worker() const override { return shared_->options.worker; }
  bool stopped() const override { return task_->stopped || thread_.stopped(); }
  BlockingThread& thread() override { return thread_; }
  Blobs& blobs() override {
    if (!blobs_) blobs_ = shared_->options.blobs(thread_, client_);
    return *blobs_;
  }

 private:
  // Hands the finished task back, and takes the next one if there is one.
  void SwapTask() {
    const std::lock_guard lock(shared_->mutex);
    Shared::Slot& slot = shared_->slots[slot_];
    if (task_ != nullptr) {
      slot.failed = false;
      shared_->failing_since = absl::InfiniteFuture();
      HandBack(std::move(task_));
    }
    slot = {nullptr, nullptr, slot.failed};
    const absl::Time now = thread_.host().clock().Now();
    if (const auto next = shared_->NextTask(now); next != shared_->queue.end()) {
      task_ = std::move(*next);
      shared_->queue.erase(next);
      task_->started_at = now;
      task_->started = true;
    }
    slot = {task_, task_ == nullptr ? &thread_ : nullptr, slot.failed};
  }

  void AwaitTask() {
    if (process_ == nullptr) return thread_.Park();
    bool too_long = false;
    const auto timer = thread_.host()
                           .timer()
                           .afterDelay(ToKj(kTaskProcessIdleMax))
                           .then([this, &too_long] {
                             too_long = true;
                             thread_.Unpark();
                           })
                           .eagerlyEvaluate(nullptr);
    thread_.Park();
    if (too_long) process_ = nullptr;
  }

  void ReturnTaskAndRest() {
    // If the task was stopped, the start of its child process was only abandoned. That is no
    // failure, so the thread need not pause.
    if (task_->stopped) return;
    Host& host = thread_.host();
    const std::string why = "no child process for the task: " + task_->outcome.bytes;
    std::unique_lock lock(shared_->mutex);
    const bool first = shared_->failing_since == absl::InfiniteFuture();
    shared_->slots[slot_] = {.running = nullptr, .failed = true, .resting = true};
    task_->outcome = shared_->OnFailedStart(host.clock().Now(), why);
    HandBack(std::move(task_));
    lock.unlock();
    if (first) host.log().Warning("this worker gives tasks back", {{"reason", why}});
    Sleep(kTaskThreadRests);
  }

  void HandBack(std::shared_ptr<HeldTask> task) {
    shared_->done.push_back(std::move(task));
    if (shared_->done.size() > 1 || shared_->host == nullptr) return;
    shared_->host->PostControl([shared = shared_] {
      std::unique_lock lock(shared->mutex);
      if (shared->host == nullptr) return;
      HeldTasks done = std::exchange(shared->done, {});
      lock.unlock();
      shared->on_done(std::move(done));
    });
  }

  RunOutcome RunHeldTask() {
    const TaskThreadsOptions& options = shared_->options;
    const std::string& function = task_->shared->function;
    if (options.how.start_process != nullptr) return RunInProcess(function);
    return RunTask(*options.functions, function, *this, task_->input);
  }

  RunOutcome RunInProcess(const std::string& function) {
    RunOutcome outcome;
    const auto error = kj::runCatchingExceptions([&] {
      if (process_ == nullptr) process_ = shared_->options.how.start_process();
      outcome = process_->Run(function, *this, task_->input);
    });
    KJ_IF_MAYBE (e, error) {
      const bool started = std::exchange(process_, nullptr) != nullptr;
      return {started ? RunOutcome::Kind::kCrashed : RunOutcome::Kind::kUnable, Words(*e)};
    }
    return outcome;
  }

  const std::shared_ptr<Shared> shared_;
  const size_t slot_;
  BlockingThread& thread_;
  std::shared_ptr<HeldTask> task_;
  std::unique_ptr<Client> client_;
  std::optional<Blobs> blobs_;
  std::unique_ptr<TaskProcess> process_;
};

TaskThreads::TaskThreads(Machine& machine, Host& host, TaskThreadsOptions options,
                         std::function<void(HeldTasks)> on_done)
    : machine_(machine), shared_(std::make_shared<Shared>()) {
  if (options.how.threads == 0) options.how.threads = 2;
  shared_->options = std::move(options);
  shared_->on_done = std::move(on_done);
  shared_->host = &host;
}

TaskThreads::~TaskThreads() noexcept(false) {
  const std::lock_guard lock(shared_->mutex);
  shared_->host = nullptr;
  shared_->queue.clear();
}

void TaskThreads::Add(const HeldTasks& tasks) {
  const std::lock_guard lock(shared_->mutex);
  shared_->queue.insert(shared_->queue.end(), tasks.begin(), tasks.end());
  size_t wanted = tasks.size();
  for (size_t i = 0; i < threads_.size() && wanted > 0; ++i) {
    BlockingThread* idle = std::exchange(shared_->slots[i].idle, nullptr);
    if (idle == nullptr) continue;
    threads_[i]->inbox()->Post([idle] { idle->Unpark(); });
    --wanted;
  }
  if (wanted == 0) return;
  const size_t most = shared_->HasSpareFor(shared_->host->clock().Now(), tasks[0]->shared->bag)
                          ? shared_->Count(&Shared::Slot::busy) + 1
                          : shared_->Regular();
  const size_t stuck = shared_->Count(&Shared::Slot::stuck);
  while (wanted > 0 && threads_.size() < most + stuck && StartThread()) --wanted;
}

// The caller must hold the mutex. If the thread cannot be started, the tasks stay in the queue
// until their BagLink takes them back.
bool TaskThreads::StartThread() {
  const size_t slot = threads_.size();
  const auto error = kj::runCatchingExceptions([&] {
    threads_.push_back(machine_.StartThread(
        {absl::StrCat("task-", slot), ThreadOptions::Priority::kLow},
        [shared = shared_, slot](BlockingThread& thread) { Runner(shared, slot, thread).Run(); }));
  });
  KJ_IF_MAYBE (e, error) {
    if (std::exchange(start_error_, "no thread for the task: " + Words(*e)).empty()) {
      shared_->host->log().Warning("this worker gives tasks back", {{"reason", start_error_}});
    }
    return false;
  }
  if (slot + 1 == shared_->options.how.threads + kSpareThreadsMax) {
    shared_->host->log().Warning("stopped tasks keep all spare threads: restart this worker");
  }
  start_error_.clear();
  shared_->slots.emplace_back();
  return true;
}

RunOutcome TaskThreads::OutcomeOfWaiting() {
  if (!threads_.empty()) return {RunOutcome::Kind::kReturned};
  const std::lock_guard lock(shared_->mutex);
  return shared_->OnFailedStart(shared_->host->clock().Now(), start_error_);
}

HeldTasks TaskThreads::TakeBack(const std::function<bool(const HeldTask&)>& which) {
  const std::lock_guard lock(shared_->mutex);
  HeldTasks taken;
  for (auto& task : std::exchange(shared_->queue, {})) {
    if (which(*task)) {
      taken.push_back(std::move(task));
    } else {
      shared_->queue.push_back(std::move(task));
    }
  }
  return taken;
}

size_t TaskThreads::usable() const {
  const std::lock_guard lock(shared_->mutex);
  const size_t regular = shared_->Regular();
  return regular - std::min(regular, shared_->Count(&Shared::Slot::resting));
}

bool TaskThreads::HasSpareFor(const std::string& bag) const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->HasSpareFor(shared_->host->clock().Now(), bag);
}

}  // namespace troupe
