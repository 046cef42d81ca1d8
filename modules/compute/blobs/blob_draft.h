// The file of a replica: the blob's bytes, the sums of its chunks, and a label with its BlobInfo.
// The label is written last, so a file with an intact label was written to its end.
//
// All functions block, and run outside the event loop. Errors: those of blob_files.h.
#pragma once

#include <memory>
#include <string>

#include "troupe/compute/blob_files.h"
#include "troupe/compute/blobs/blob_protocol.h"
#include "troupe/compute/blobs/blob_sums.h"

namespace troupe {

// A replica that is being written. One thread at a time may use it.
struct BlobDraft {
  const BlobInfo info;
  const std::string name;
  std::shared_ptr<BlobFile> file = nullptr;
  uint64_t written_bytes = 0;
  uint64_t checksum = 0;  // Of the written chunks.

  // Creates the file, unless it exists.
  absl::Status Reserve(BlobFiles& files);
  // Writes the next piece. After the last one, checks Blob::checksum and writes the label.
  absl::Status Append(BlobFiles& files, const BlobPiece& piece);
};

absl::StatusOr<BlobInfo> ReadBlobLabel(BlobFile& file);
// Makes the node's next process remove the file. Until then, ReadBlobPiece() still works.
absl::Status WipeBlobLabel(BlobFile& file);
// Reads whole chunks of the blob and their stored checksums from `file`. Does not verify them.
absl::StatusOr<BlobPiece> ReadBlobPiece(BlobFile& file, const Blob& blob, uint64_t offset,
                                        uint64_t size);

}  // namespace troupe
