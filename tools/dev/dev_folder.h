// DevFolder: the folder .troupe in the current directory, which one `troupe dev` has to itself.
//
//   n1/, n2/, n3/   the data directories, which stay
//   n1.pid, ...     the process id of each node that runs
//   lock            locked by `troupe dev`, and has its process id
//   work/           copies of the program, and other files that only this run needs
#pragma once

#include <filesystem>
#include <string>

#include "troupe/runtime/os/own_fd.h"

namespace troupe {

class DevFolder {
 public:
  // Creates and locks the folder. Throws kj::Exception if another `troupe dev` has it.
  DevFolder();
  ~DevFolder();

  std::filesystem::path DataOf(const std::string& node) const { return path_ / node; }
  std::filesystem::path PidFileOf(const std::string& node) const { return path_ / (node + ".pid"); }
  std::filesystem::path work() const { return path_ / "work"; }

 private:
  const std::filesystem::path path_ = ".troupe";
  OwnFd lock_;
};

}  // namespace troupe
