// RunRclone(): runs the program rclone, without a shell. It ends if this process does.
//
// Blocks. Throws FAILED if the program does not start.
#pragma once

#include <string>
#include <vector>

namespace troupe {

struct RcloneResult {
  bool is_not_found() const;  // The bucket or folder does not exist.
  // Throws FAILED, with `failure` and rclone's last words, unless it has succeeded.
  void Require(const std::string& failure) const;

  int status = 0;  // As from waitpid().
  std::string output;
  std::string errors;
};

RcloneResult RunRclone(std::vector<std::string> arguments, const std::string& input = "");

}  // namespace troupe
