// The two implementations of BlobFiles that use a real disk.
//
// Both functions return at once. If the directory cannot be used, Create() reports that.
#pragma once

#include <memory>
#include <string>

#include "troupe/compute/blob_files.h"

namespace troupe {

// Keeps one file for each blob in `directory`, and creates the directory when it is first needed.
std::shared_ptr<BlobFiles> NamedBlobFiles(std::string directory);
// Keeps the blobs in files without names in $TMPDIR, or else in /var/tmp or /tmp. The operating
// system frees their room when the process ends, however it ends.
std::shared_ptr<BlobFiles> TemporaryBlobFiles();

}  // namespace troupe
