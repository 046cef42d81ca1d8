// The blobs of `troupe backup` and `troupe restore`, on the disk.
//
// The bytes of a blob are the file DIR/blobs/ID. Blobs never change, so all backups in DIR share
// these files. Each backup has a list of its blobs, which the caller stores. The cluster's side is
// in modules/compute/blobs/blob_backup.h.
//
// All functions block, write warnings to the standard error, and throw kj::Exception.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "connection.h"

namespace troupe {

class BlobBackup;

class BlobCopier {
 public:
  // Make it before the actors are copied. From then on, the nodes keep the bytes of erased blobs,
  // as long as the event loop of `connection` runs at least once a minute.
  BlobCopier(Connection& connection, std::string directory);
  ~BlobCopier();

  // Call it once, after the actors are copied. Copies the durable blobs of which the directory has
  // no intact file, and syncs them. Returns the list, which is empty if there are no blobs.
  std::string Copy();

 private:
  Connection& connection_;
  const std::string directory_;
  const std::unique_ptr<BlobBackup> backup_;
};

struct BlobSum {
  uint64_t blobs = 0;
  uint64_t bytes = 0;
};

BlobSum SumOfBlobs(std::string_view list);
// Reads and checks all bytes.
BlobSum VerifyBlobs(const std::string& directory, std::string_view list);
// Stores the blobs under their old ids. May be repeated. Call it before the actors are restored.
void RestoreBlobs(Connection& connection, const std::string& directory, std::string_view list);

}  // namespace troupe
