// FinishedMark: the file in --save-dir which says that a run has finished with exit code 0.
//
// A finished run leaves no steps. Without the mark, a batch job that is submitted again with
// --resume would start from the beginning, and append all its output a second time.
#pragma once

#include <string>

#include "troupe/compute/team.h"

namespace troupe {

class FinishedMark {
 public:
  explicit FinishedMark(const TeamOptions& team);  // The team must have a `save_dir`.

  const std::string& path() const { return path_; }
  // Returns true if a run with the same code, arguments and number of ranks has left the mark.
  bool Exists() const;
  bool Write() const;  // Returns false if it cannot.
  void Remove() const;

 private:
  const std::string path_;
  const std::string text_;
};

}  // namespace troupe
