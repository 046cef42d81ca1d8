// ArchiveReader: opens the points of an archive, and follows it. It never talks to the cluster.
//
// For one thread. All functions block, and throw FAILED. Rules: modules/archive/README.md A8, A9.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "archive_store.h"

namespace troupe {

class ArchiveReader {
 public:
  // Files from rclone pass through `temp_dir`, and take room there while they are open.
  ArchiveReader(const std::string& location, const std::string& temp_dir);
  ~ArchiveReader();

  const std::string& location() const { return store_->location(); }
  ArchiveIndex ReadIndex() const { return ArchiveIndex(store_->List()); }
  // Returns the last point at or before `at`. See ArchiveIndex::PointAt().
  ArchivePoint PointAt(absl::Time at = absl::InfiniteFuture()) const;
  PointFiles Open(const std::vector<ArchiveName>& names) const;
  // Returns files of which the first builds on exactly this point, and each further one on the one
  // before it. They are the longest or shortest steps that one short listing shows. If there is
  // none for some seconds, look whether the index has a newer point, and compare all of that (A9).
  enum class Steps : uint8_t { kLongest, kShortest };
  PointFiles StepsAfter(absl::Time at, Id128 id, Steps wanted = Steps::kLongest) const;

 private:
  std::string fetched_;  // A temporary directory. Empty unless the archive is behind rclone.
  std::unique_ptr<ArchiveStore> store_;
};

}  // namespace troupe
