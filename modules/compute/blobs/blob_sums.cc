#include "troupe/compute/blobs/blob_sums.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace troupe {
namespace {

// `offset` is the position of `bytes` in the blob. `at` is the position of the chunk in `bytes`.
uint64_t SumBlobChunk(Id128 id, uint64_t offset, std::span<const std::byte> bytes, uint64_t at) {
  const auto chunk = bytes.subspan(at, std::min<uint64_t>(kBlobChunkBytes, bytes.size() - at));
  const uint64_t placed[] = {HashBlobBytes(chunk), offset + at};
  return XXH3_64bits(placed, sizeof placed) + id.lo;
}

}  // namespace

uint64_t HashBlobBytes(std::span<const std::byte> bytes) {
  return XXH3_64bits(bytes.data(), bytes.size());
}

std::vector<uint64_t> SumBlobChunks(Id128 id, uint64_t offset, std::span<const std::byte> bytes) {
  std::vector<uint64_t> sums(BlobChunksIn(bytes.size()));
  for (size_t i = 0; i < sums.size(); ++i) {
    sums[i] = SumBlobChunk(id, offset, bytes, i * kBlobChunkBytes);
  }
  return sums;
}

uint64_t IntactBlobBytes(Id128 id, uint64_t offset, std::span<const std::byte> bytes,
                         std::span<const uint64_t> sums) {
  for (uint64_t at = 0; at < bytes.size(); at += kBlobChunkBytes) {
    if (SumBlobChunk(id, offset, bytes, at) != sums[at / kBlobChunkBytes]) return at;
  }
  return bytes.size();
}

uint64_t BlobChecksumOf(Id128 id, std::span<const uint64_t> sums) {
  uint64_t checksum = 0;
  for (const uint64_t sum : sums) checksum += sum - id.lo;
  return checksum;
}

}  // namespace troupe
