// The checksums of blobs. A blob is cut into chunks, and each chunk has a sum of its own, so that
// reading a range costs in proportion to the range. A sum also covers the blob's id and the chunk's
// position. Blob::checksum is made from all sums, and does not depend on the id.
//
// Pure functions. Source: Collet, XXH3 (xxhash.com).
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "troupe/compute/blob.h"

namespace troupe {

inline constexpr uint64_t kBlobChunkBytes = 16 << 10;

// Returns the number of chunks in this many bytes. Only the last chunk of a blob may be shorter.
constexpr uint64_t BlobChunksIn(uint64_t bytes) {
  return (bytes + kBlobChunkBytes - 1) / kBlobChunkBytes;
}

// Whole chunks that follow each other, with their sums.
struct BlobPiece {
  uint64_t offset = 0;  // In the blob.
  SharedBytes bytes = {};
  std::vector<uint64_t> sums = {};
};

uint64_t HashBlobBytes(std::span<const std::byte> bytes);
// In the next two, `bytes` are whole chunks from `offset` on.
std::vector<uint64_t> SumBlobChunks(Id128 id, uint64_t offset, std::span<const std::byte> bytes);
// Returns the number of bytes before the first chunk that does not match its sum.
uint64_t IntactBlobBytes(Id128 id, uint64_t offset, std::span<const std::byte> bytes,
                         std::span<const uint64_t> sums);
// Returns the contribution of these chunk checksums to Blob::checksum. The contributions of all
// chunks of the blob add up to Blob::checksum.
uint64_t BlobChecksumOf(Id128 id, std::span<const uint64_t> sums);

}  // namespace troupe
