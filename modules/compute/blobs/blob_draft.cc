#include "troupe/compute/blobs/blob_draft.h"

#include <cstring>

namespace troupe {
namespace {

struct BlobLabel {
  char format[8] = {'t', 'r', 'b', 'l', 'o', 'b', '0', '1'};
  BlobInfo info = {};
  uint64_t hash = 0;  // Of the members above.

  uint64_t Hash() const {
    return HashBlobBytes(std::as_bytes(std::span(this, 1)).first(sizeof *this - sizeof hash));
  }
};

// Returns the file offset of the checksum of the chunk that begins at `offset` in the blob.
uint64_t BlobSumPlace(const Blob& blob, uint64_t offset) {
  return blob.size + BlobChunksIn(offset) * sizeof(uint64_t);
}

uint64_t BlobFileSize(const Blob& blob) {
  return BlobSumPlace(blob, blob.size) + sizeof(BlobLabel);
}

absl::Status WriteBlobLabel(BlobFile& file, const BlobInfo& info) {
  BlobLabel label{.info = info};
  label.hash = label.Hash();
  absl::Status status = info.durable ? file.Sync() : absl::OkStatus();
  if (status.ok()) status = file.Write(file.size() - sizeof label, BlobMessageBytes(label));
  return status.ok() && info.durable ? file.Sync() : status;
}

}  // namespace

absl::Status BlobDraft::Reserve(BlobFiles& files) {
  if (file != nullptr) return absl::OkStatus();
  auto created = files.Create(name, BlobFileSize(info.blob));
  if (created.ok()) file = *created;
  return created.status();
}

absl::Status BlobDraft::Append(BlobFiles& files, const BlobPiece& piece) {
  absl::Status status = Reserve(files);
  if (status.ok()) status = file->Write(piece.offset, piece.bytes.bytes());
  if (status.ok()) {
    status =
        file->Write(BlobSumPlace(info.blob, piece.offset), std::as_bytes(std::span(piece.sums)));
  }
  if (!status.ok()) return status;
  written_bytes += piece.bytes.size();
  checksum += BlobChecksumOf(info.blob.id, piece.sums);
  if (written_bytes < info.blob.size) return status;
  if (checksum != info.blob.checksum) return absl::DataLossError("the checksum is wrong");
  return WriteBlobLabel(*file, info);
}

absl::StatusOr<BlobInfo> ReadBlobLabel(BlobFile& file) {
  BlobLabel label;
  if (file.size() < sizeof label) return absl::DataLossError("the file is too short");
  const auto read = file.Read(file.size() - sizeof label, sizeof label);
  // Report a read error as Unavailable, not as DataLoss. The error may be temporary, and DataLoss
  // would make the node delete the file.
  if (!read.ok()) return absl::UnavailableError(read.status().message());
  std::ranges::copy(read->bytes, BlobMessageBytes(label).begin());
  if (label.hash != label.Hash()) return absl::DataLossError("the file has no label");
  if (std::memcmp(label.format, BlobLabel().format, sizeof label.format) != 0) {
    return absl::UnimplementedError("a newer version of troupe has written the file");
  }
  if (!label.info.IsValid() || BlobFileSize(label.info.blob) != file.size()) {
    return absl::DataLossError("the file has the wrong size");
  }
  return label.info;
}

absl::Status WipeBlobLabel(BlobFile& file) {
  const std::byte zeros[sizeof(BlobLabel)] = {};
  return file.Write(file.size() - sizeof zeros, zeros);
}

absl::StatusOr<BlobPiece> ReadBlobPiece(BlobFile& file, const Blob& blob, uint64_t offset,
                                        uint64_t size) {
  const auto sums = file.Read(BlobSumPlace(blob, offset), BlobChunksIn(size) * sizeof(uint64_t));
  if (!sums.ok()) return sums.status();
  const auto bytes = file.Read(offset, size);
  if (!bytes.ok()) return bytes.status();
  BlobPiece piece{offset, {bytes->bytes, bytes->owner}, std::vector<uint64_t>(BlobChunksIn(size))};
  std::memcpy(piece.sums.data(), sums->bytes.data(), sums->bytes.size());
  return piece;
}

}  // namespace troupe
