// Preview: the module compute may change its API in a later release.
//
// TaskProcess: runs tasks in another process, so that a task that crashes cannot end its worker.
//
// Program::Run() uses child processes. A worker without TaskWorkerOptions::start_process, such as a
// node in the simulator, runs the tasks on its own threads.
//
// Threads: each task thread makes its own TaskProcess when it needs one, and destroys it after a
// minute without tasks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "troupe/compute/task_function.h"

namespace troupe {

// How one run of a task has ended.
struct RunOutcome {
  enum class Kind : uint8_t {
    kResult,
    kThrew,
    kCrashed,   // The process that ran the task has ended.
    kReturned,  // The worker gives the task back without running it to its end.
    kUnable,    // The worker cannot start a process or a thread. The task is not to blame.
  };
  Kind kind = Kind::kResult;
  std::string bytes = "";  // The result, or the text of the error.
};

// Calls the function, and turns its errors and a result that is too large into kThrew.
RunOutcome RunTask(const TaskFunctions& functions, const std::string& function, TaskContext& task,
                   std::string_view input);

class TaskProcess {
 public:
  virtual ~TaskProcess() = default;
  // Blocks until the task has ended, or until `task.stopped()` is true. Returns kUnable if the
  // process does not start.
  virtual RunOutcome Run(const std::string& function, TaskContext& task,
                         std::string_view input) = 0;
};

// How a node or a volunteer runs tasks.
struct TaskWorkerOptions {
  // How many tasks run at the same time. With 0, Program::Run() uses the number of cores, and a
  // worker that is started in any other way uses 2.
  size_t threads = 0;
  std::function<std::unique_ptr<TaskProcess>()> start_process = nullptr;
};

}  // namespace troupe
