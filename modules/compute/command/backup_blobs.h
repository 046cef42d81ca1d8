// The blobs of `troupe backup` and `troupe restore`, on the disk.
//
// In a directory of backups, the bytes of a blob are the file DIR/blobs/ID. Blobs never change, so
// all backups in DIR share these files. A backup that goes into a pipe has the bytes inside. Each
// backup has a list of its blobs. The cluster's side is in blobs/blob_backup.h.
#pragma once

#include <memory>

#include "blob_support.h"

namespace troupe {

std::unique_ptr<BlobSupport> SupportBlobs();

}  // namespace troupe
