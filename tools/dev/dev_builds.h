// DevBuilds: notices when the user's build has written a new program, and copies it.
//
// Nodes run only such copies. So the linker can overwrite the program at any time, and a node that
// restarts gets the build that has passed the check, and not the newest one.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "absl/time/time.h"

namespace troupe {

struct DevBuild {
  std::filesystem::path copy;  // Has the program's name, and is deleted with the last pointer.
  std::string name;            // Such as "build 2".
};
using SharedDevBuild = std::shared_ptr<const DevBuild>;

class DevBuilds {
 public:
  // Puts the copies below `folder`.
  DevBuilds(std::filesystem::path program, std::filesystem::path folder)
      : program_(std::move(program)), folder_(std::move(folder)) {}

  // Call it regularly. Returns a build once, as soon as it is completely written, and else null.
  // Says so if a file cannot be used.
  SharedDevBuild Look(absl::Time now);

 private:
  // Differs after each change of a file, also of its permissions.
  struct Stamp {
    uint64_t inode;
    int64_t bytes;
    absl::Time changed;
    bool operator==(const Stamp&) const = default;
  };

  std::optional<Stamp> ReadStamp() const;  // Empty if there is no such file.
  SharedDevBuild Copy();

  const std::filesystem::path program_, folder_;
  std::optional<Stamp> seen_;
  absl::Time seen_since_;
  bool handled_ = false;  // The file with the stamp `seen_` needs no further look.
  int count_ = 0;
};

}  // namespace troupe
