// The blobs of `troupe backup` and `troupe restore`, on the disk.
//
// In a directory of backups, the bytes of a blob are the file DIR/blobs/ID. Blobs never change, so
// all backups in DIR share these files. A backup that goes into a pipe has the bytes inside. Each
// backup has a list of its blobs, which the caller stores. The cluster's side is in
// modules/compute/blobs/blob_backup.h.
//
// Functions that return no Task block. All write warnings to the standard error, and fail with
// kj::Exception.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "connection.h"
#include "progress.h"
#include "troupe/ops/backup/backup_stream.h"

namespace troupe {

class BlobBackup;
struct Blob;

class BlobCopier {
 public:
  // The references outlive this object.
  BlobCopier(Client& client, Progress& progress, std::string directory);
  BlobCopier(Client& client, Progress& progress, BackupStream& stream);
  ~BlobCopier();

  // Each attempt of a backup calls these two, before and after it copies the actors. In between,
  // the nodes keep the bytes of erased blobs. Copy() skips the durable blobs that are stored
  // already.
  Task<void> Hold();
  Task<void> Copy();
  const StoredBlobs& copied() const { return copied_; }

 private:
  Task<void> AddToStream(Blob blob);

  Client& client_;
  Progress& progress_;
  const std::string directory_;
  BackupStream* const stream_ = nullptr;
  std::unique_ptr<BlobBackup> backup_;
  std::map<Id128, uint64_t> offsets_;  // Of the blobs that are in the stream.
  StoredBlobs copied_;
};

struct BlobSum {
  uint64_t blobs = 0;
  uint64_t bytes = 0;
};

BlobSum SumOfBlobs(std::string_view list);
// Reads and checks all bytes.
BlobSum VerifyBlobs(const BackupOnDisk& stored, Progress& progress);
// Stores the blobs under their old ids. May be retried. Call it before the actors are restored.
void RestoreBlobs(Connection& connection, const BackupOnDisk& stored, Progress& progress);
// Deletes the files of the blobs that are in none of the lists, and returns their number.
size_t PruneBlobs(const std::string& directory, const std::set<std::string>& lists);

}  // namespace troupe
