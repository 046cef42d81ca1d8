// Retention: which files of an archive are merged, and which are deleted.
//
// Pure. It takes the time from the newest point, so an archive whose cluster is gone loses nothing.
// Rules: modules/archive/README.md A7, A10.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "troupe/archive/archive_index.h"

namespace troupe {

struct SizedFile {
  ArchiveName name;
  uint64_t bytes = 0;
};

struct FilesToMerge {
  size_t first = 0;  // If it is 0, the result is a base.
  size_t count = 0;
  friend bool operator==(const FilesToMerge&, const FilesToMerge&) = default;
};

// `chain` has the files of the newest point, its base first. Returns the next that become one.
std::optional<FilesToMerge> NextMerge(std::span<const SizedFile> chain);

// Returns the files that no kept point needs, the newest first. So if deleting them is interrupted,
// no file stays without those that it needs.
std::vector<ArchiveName> UnneededFiles(const ArchiveIndex& index, absl::Duration keep);

}  // namespace troupe
