// The threads that may run a user's code, so that a crash or a lack of memory can be blamed on it.
//
// Threads: any.
#pragma once

#include <vector>

#include "troupe/runtime/user_code.h"

namespace troupe {

// Every such thread calls this first. It gives the thread a second stack, on which the crash
// handler can run after a stack overflow.
void BeginUserThread();
bool IsUserThread();  // Whether this thread has called it. Safe in a signal handler.

struct BusyThread {
  int id;  // As in /proc/self/task.
  UserCode code;
};
// Returns those of the threads that run a user's code at this moment.
std::vector<BusyThread> ThreadsInUserCode();

}  // namespace troupe
