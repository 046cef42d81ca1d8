// DevLog: one pipe for the logs of all nodes, which `cat` copies to the standard output.
//
// A node drops a line if it cannot write it at once, and a terminal takes no line while another
// process is writing to it. A pipe has room for all of them.
#pragma once

#include <memory>

#include "troupe/runtime/os/child_process.h"

namespace troupe {

class DevLog {
 public:
  DevLog();   // Throws kj::Exception if `cat` does not start.
  ~DevLog();  // Waits a moment for the last lines. End the nodes first.

  int fd() const { return pipe_.get(); }
  // True if the reader of the standard output has gone, as in `troupe dev | head`.
  bool ended() const { return copier_->ended(); }

 private:
  OwnFd pipe_;
  std::unique_ptr<ChildProcess> copier_;
};

}  // namespace troupe
