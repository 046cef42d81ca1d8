// BlobSupport: what `troupe backup` and `troupe restore` do with blobs.
//
// Only the module `compute` can read and write blobs (modules/compute/command/backup_blobs.h).
// Without it, the commands refuse a cluster that may have blobs, and a backup that has some.
// Otherwise a backup or a restore would look complete, although the blobs are missing.
//
// Functions that return no Task block. All write warnings to the standard error, and fail with
// kj::Exception.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "connection.h"
#include "progress.h"
#include "troupe/ops/backup/backup_stream.h"
#include "troupe/ops/backup/cluster_restore.h"

namespace troupe {

// A node can store blobs only if it hosts this actor type, which is Jobs of the module `compute`.
inline constexpr uint64_t kTypeOfBlobNodes = 0xa519a9ee11810b1f;

// Copies the blobs of one backup.
class BlobCopier {
 public:
  virtual ~BlobCopier() = default;

  // Each attempt of a backup calls these two, before and after it copies the actors. In between,
  // the nodes keep the bytes of erased blobs. Copy() skips the durable blobs that are stored
  // already.
  virtual Task<void> Hold() = 0;
  virtual Task<void> Copy() = 0;
  virtual StoredBlobs copied() const = 0;           // The caller stores this in the backup.
  virtual std::string lacks() const { return ""; }  // For BackupInfo::lacks.
};

struct BlobSum {
  uint64_t blobs = 0;
  uint64_t bytes = 0;
};

struct MissingBlobs {
  uint64_t count = 0;
  std::vector<std::string> first = {};  // A line for each of a few, with an actor that names it.
};

class BlobSupport {
 public:
  virtual ~BlobSupport() = default;

  // The references must outlive the copier. `earlier` is the list of the directory's last backup.
  virtual std::unique_ptr<BlobCopier> CopierTo(const std::string& directory,
                                               std::string_view earlier, Client& client,
                                               Progress& progress) const = 0;
  virtual std::unique_ptr<BlobCopier> CopierTo(BackupStream& stream, Client& client,
                                               Progress& progress) const = 0;

  virtual BlobSum Sum(std::string_view list) const = 0;  // `list` is that of StoredBlobs.
  // Reads and checks all bytes.
  virtual BlobSum Verify(const BackupOnDisk& stored, Progress& progress) const = 0;
  // Stores the blobs under their old ids. May be retried. Call it before the actors are restored.
  virtual void Restore(Connection& connection, const BackupOnDisk& stored,
                       Progress& progress) const = 0;
  // Returns the blobs that the cluster lacks, of those that the backup's states, maps and waiting
  // calls name. It reads nothing if no schema of the backup has a Blob.
  virtual MissingBlobs FindMissing(Connection& connection, const StoredBackup& backup,
                                   const RestoreOptions& restored, Progress& progress) const = 0;
  // Deletes the files of the blobs that are in none of the lists, and returns their number.
  virtual size_t Prune(const std::string& directory, const std::set<std::string>& lists) const = 0;
};

// Returns the BlobSupport of a build without the module `compute`.
std::unique_ptr<BlobSupport> RefuseBlobs();

}  // namespace troupe
