// The child process in which a node or a volunteer runs tasks that may crash (task_process.h).
//
// The child runs one task at a time. It has no connection to the cluster: its parent stores and
// reads blobs for it. The simulator does not run this code.
#pragma once

#include <memory>

#include "troupe/compute/os/twin_process.h"
#include "troupe/compute/task_process.h"

namespace troupe {

// For the parent. The child starts with the first task, and again after each crash.
std::unique_ptr<TaskProcess> StartTaskChild();

// For the child. Runs tasks until the parent closes the channel or asks it to exit.
[[noreturn]] void ServeAsTaskChild(TwinChannel& parent, const TaskFunctions& functions);

}  // namespace troupe
