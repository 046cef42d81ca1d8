// TaskThreads: the threads on which a node or a volunteer runs tasks, and their queue.
//
// A thread starts only when a task finds no idle thread. The threads have a low priority. A
// thread that cannot start a child process gives its task back, and rests for some seconds.
//
// Tasks may hang, so there are spare threads. One replaces each thread whose task was stopped but
// has not returned. And a bag gets one if old tasks of other bags occupy all regular threads.
//
// Threads: use a TaskThreads object only on the event loop of its Host. The task threads may
// outlive it, until their present tasks end.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "troupe/actors/client.h"
#include "troupe/compute/task_process.h"
#include "troupe/runtime/host.h"

namespace troupe {

// What the tasks of one bag share.
struct SharedByTasks {
  std::string bag;
  std::string function;
  std::string common;
  absl::Duration time_limit;
};

// One task at this worker.
struct HeldTask {
  std::shared_ptr<const SharedByTasks> shared;
  uint64_t ticket = 0;
  uint64_t number = 0;
  std::string input;
  absl::Time arrived;
  absl::Time started_at;  // Valid once `started` is true.
  std::atomic<bool> started = false;
  std::atomic<bool> stopped = false;
  // The task thread writes these two before it hands the task back.
  RunOutcome outcome;
  absl::Duration took;
};
using HeldTasks = std::vector<std::shared_ptr<HeldTask>>;

struct TaskThreadsOptions {
  std::string worker;
  std::shared_ptr<const TaskFunctions> functions;
  TaskWorkerOptions how;
  // Called on a task thread when it first needs blobs. May create a client, which then lives as
  // long as the thread.
  std::function<Blobs(BlockingThread&, std::unique_ptr<Client>&)> blobs;
};

class TaskThreads {
 public:
  // `on_done` gets the tasks that have run. It is called on the loop of `host`.
  TaskThreads(Machine& machine, Host& host, TaskThreadsOptions options,
              std::function<void(HeldTasks)> on_done);
  ~TaskThreads() noexcept(false);

  void Add(const HeldTasks& tasks);
  // Takes the tasks for which `which` returns true out of the queue, and returns them.
  HeldTasks TakeBack(const std::function<bool(const HeldTask&)>& which);
  // Returns the outcome to report for a task that waited too long for a thread: normally kReturned
  // (give it back to the bag), but kUnable if for a long time no thread could be started at all.
  RunOutcome OutcomeOfWaiting();
  // Returns how many threads can take tasks. Leaves out threads that pause after failing to start a
  // child process.
  size_t usable() const;
  bool HasSpareFor(const std::string& bag) const;

 private:
  struct Shared;
  class Runner;
  bool StartThread();

  Machine& machine_;
  const std::shared_ptr<Shared> shared_;
  std::vector<kj::Own<ThreadHandle>> threads_;
  std::string start_error_;  // Empty unless the last start of a thread has failed.
};

}  // namespace troupe
