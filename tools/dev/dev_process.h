// The processes that `troupe dev` starts. The kernel kills them when it ends, however it ends.
#pragma once

#include <unistd.h>

#include <memory>
#include <string>
#include <vector>

#include "troupe/runtime/os/child_process.h"

namespace troupe {

struct DevStreams {
  int input = -1;  // By default /dev/null, because a read of the terminal would stop the process.
  int output = STDOUT_FILENO;
  int errors = STDOUT_FILENO;
};

// `command` begins with the program. Errors: as ChildProcess::Start().
absl::StatusOr<std::unique_ptr<ChildProcess>> StartDevProcess(
    const std::vector<std::string>& command, DevStreams streams = {});

}  // namespace troupe
