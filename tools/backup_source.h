// BackupSource: the backup that a command reads: in a directory, from a pipe, or a point of an
// archive.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "progress.h"
#include "troupe/actors/call_origin.h"
#include "troupe/ops/backup/backup_stream.h"
#include "troupe/runtime/flags.h"

namespace troupe {

inline constexpr const char* kPipePath = "-";

struct BackupSource {
  void AddFlags(Flags& flags);

  std::string path;
  std::string temp_dir = DefaultDirectoryForBackups();
  std::string at = {};           // As the operator has typed it. Empty for the newest point.
  bool changes_cluster = false;  // It is for a restore.
};

struct OpenedBackup {
  std::string name;
  StoredBackup backup;
  std::optional<BackupOnDisk> with_blobs = std::nullopt;  // Unset for an archive, which has none.
};

// Returns nothing if the source is no archive. The module `archive` has this function.
using OpenArchive = std::function<std::optional<OpenedBackup>(const BackupSource&, Progress&)>;

// `open_archive` is null in a build without that module. Blocks, and throws FAILED.
OpenedBackup OpenBackup(const BackupSource& source, const OpenArchive& open_archive,
                        Progress& progress);

// A stored message gives its refs only to a reader with an origin. No call goes through this one.
kj::Own<CallOrigin> OriginOfShownRefs();

}  // namespace troupe
