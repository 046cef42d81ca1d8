#include "dev_process.h"

#include <fcntl.h>
#include <sys/socket.h>

namespace troupe {

absl::StatusOr<std::unique_ptr<ChildProcess>> StartDevProcess(
    const std::vector<std::string>& command, DevStreams streams) {
  const OwnFd nothing(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  // The channel is not used. A node would refuse an unknown variable that begins with TROUPE_.
  return ChildProcess::Start({.program = command.front(),
                              .arguments = command,
                              .channel_variable = "_TROUPE_DEV_CHANNEL",
                              .channel_type = SOCK_STREAM,
                              .input = streams.input < 0 ? nothing.get() : streams.input,
                              .output = streams.output,
                              .errors = streams.errors});
}

}  // namespace troupe
