// The part of Program::Run() that is about tasks: volunteers, child processes and --task-threads.
#pragma once

#include <optional>
#include <vector>

#include "troupe/compute/program.h"

namespace troupe {

// In a child process for tasks, runs the tasks and exits. In a volunteer, runs the volunteer and
// returns the exit code. In a node, completes `functions.worker`, removes --task-threads from
// `arguments`, and returns an exit code only if that flag is wrong.
std::optional<int> RunOnlyTasks(std::vector<char*>& arguments, Functions& functions);

// If `arguments` has --help, prints the flags that the help of a node does not list.
void PrintTaskHelpIfAsked(const std::vector<char*>& arguments);

}  // namespace troupe
