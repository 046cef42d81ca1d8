// OutsideFiles: notices in a rehearsal that the program writes beside its output directory.
//
// No restore sets such a file back. The replay of a rehearsal repeats what was just done, so at its
// end each file must be as long as at its start. A file with rows twice is longer.
//
// The functions block. They pass over what they cannot read.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace troupe {

class OutsideFiles {
 public:
  // Notes the lengths of the files below `directory`, the nearest first, up to a limit. Leaves out
  // hidden paths, such as `.troupe`, and does not follow links.
  explicit OutsideFiles(std::filesystem::path directory);

  // Returns the name of a file that has another length now. Leaves out files that a process keeps
  // open, such as the one to which the user has redirected the run's own output.
  std::optional<std::string> FirstChanged(const std::vector<std::string>& may_differ) const;

 private:
  const std::filesystem::path directory_;
  std::map<std::string, uint64_t> lengths_;
};

}  // namespace troupe
