// Log format: how a node's write-ahead log lies in its files.
//
// A file is a row of *blocks*, each a head with checksums and a body. The first block says which
// log the file belongs to and how long the file before it is. A block is flushed before the next is
// written, so a crash can tear only the last one. That tells a torn block, which was never
// acknowledged, from damage (docs/protocol.md P3.28).
//
// Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "troupe/runtime/ids.h"

namespace troupe {

inline constexpr size_t kLogBlockHeadBytes = 16;

// Where a block lies. The checksum of its head covers this, so that neither a block from another
// place nor the state of an actor can pass for it.
struct LogPlace {
  Id128 log;  // A random id, which callers never learn.
  uint64_t file = 0;
  uint64_t offset = 0;
};

// Fills in the first kLogBlockHeadBytes of `block`. The size of the rest is a multiple of 8.
void SealLogBlock(const LogPlace& place, std::string& block);

struct LogFileHead {
  Id128 log;
  uint64_t previous_bytes = 0;  // Where the last block of the file before this one ends.
};
std::string EncodeLogFileHead(uint64_t file, const LogFileHead& head);  // A whole block.
std::optional<LogFileHead> DecodeLogFileHead(uint64_t file, std::string_view bytes);

// Passes the body of each block after the file's head to `take`, and returns where the last one
// ends. Returns DataLoss if a block is bad although a later one was begun.
absl::StatusOr<uint64_t> ReadLogBlocks(Id128 log, uint64_t file, std::string_view bytes,
                                       absl::FunctionRef<absl::Status(std::string_view)> take);

}  // namespace troupe
