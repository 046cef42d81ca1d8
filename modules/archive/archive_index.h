// ArchiveIndex: the points of an archive, and the files that each needs, as their names tell.
//
// Pure. Rules: modules/archive/README.md A7, A8.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "troupe/archive/archive_name.h"

namespace troupe {

class ArchiveIndex {
 public:
  explicit ArchiveIndex(const std::vector<std::string>& paths);  // Ignores other files.

  // Sorted by their last points. Of those with the same, the longest step comes first.
  const std::vector<ArchiveName>& files() const { return files_; }
  // The starts of archivers, with the ids of their clusters.
  const std::map<ArchiverStart, std::string>& starts() const { return starts_; }

  // The points that have all their files, the oldest first.
  std::vector<absl::Time> WholePoints() const;
  std::vector<absl::Time> BrokenPoints() const;  // The others that a name has.
  // The files that lead to this point, the longest step first.
  std::span<const ArchiveName> FilesTo(absl::Time point) const;
  // That of ChainOf(). For a broken point, its longest step. Null if no file leads to the point.
  const ArchiveName* LastFileOf(absl::Time point) const;
  // Returns the fewest files that make up the point, its base first. Empty if one is missing.
  std::vector<ArchiveName> ChainOf(absl::Time point) const;
  // Returns the last point at or before `at`. Throws FAILED if there is none, or if a file of it is
  // missing: an earlier point never stands in for it. `archive` is for these errors.
  absl::Time PointAt(absl::Time at, const std::string& archive) const;

 private:
  struct Way {
    size_t files = 0;
    size_t last = 0;  // An index of files_.
  };

  std::vector<ArchiveName> files_;
  std::map<ArchiverStart, std::string> starts_;
  std::map<absl::Time, std::optional<Way>> points_;  // All that a name has.
};

}  // namespace troupe
