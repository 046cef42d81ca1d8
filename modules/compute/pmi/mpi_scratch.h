// MpiScratch: a directory in memory for the files of an MPI library, which it does not remove when
// it is killed.
//
// Its owner holds a lock on it. So if the owner is killed, too, others can tell that it is garbage.
// Errors: RankError.
#pragma once

#include <string>

#include "troupe/runtime/os/own_fd.h"

namespace troupe {

class MpiScratch {
 public:
  // Removes those directories of this user whose owners have died.
  static void Sweep();

  explicit MpiScratch(std::string path);
  ~MpiScratch();
  MpiScratch(const MpiScratch&) = delete;
  MpiScratch& operator=(const MpiScratch&) = delete;
  static std::string PathFor(const std::string& unique_name);

 private:
  const std::string path_;
  OwnFd lock_;
};

}  // namespace troupe
