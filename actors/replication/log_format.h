// The format of the files of a node's write-ahead log.
//
// A file is a sequence of *blocks*, each with a head of checksums and a body. The first block says
// which log the file belongs to, and how long the previous file is. A block is flushed before the
// next is written, so a crash can tear only the last one. So a bad last block is a torn write that
// was never acknowledged, and any other bad block is damage (docs/protocol.md P3.28).
//
// Pure functions.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "troupe/runtime/ids.h"

namespace troupe {

inline constexpr size_t kLogBlockHeadBytes = 16;

// The place of a block. The checksum of a block's head includes its place. So neither a block from
// elsewhere nor bytes that a caller has put into an actor's state can pass for a block here.
struct LogPlace {
  Id128 log;  // The random id of the log, which callers never learn.
  uint64_t file = 0;
  uint64_t offset = 0;
};

// Writes the head into the first kLogBlockHeadBytes of `block`. The rest is the body, whose size
// must be a positive multiple of 8.
void SealLogBlock(const LogPlace& place, std::string& block);

struct LogFileHead {
  Id128 log;
  uint64_t previous_bytes = 0;  // Where the last block of the file before this one ends.
};
std::string EncodeLogFileHead(uint64_t file, const LogFileHead& head);  // A whole block.
std::optional<LogFileHead> DecodeLogFileHead(uint64_t file, std::string_view bytes);

// Passes the body of each block after the file's head to `take`, and returns where the last one
// ends. A bad block is damage if a later one was begun. Reading then calls `skip` with the offset
// of that later block, and goes on there. Without `skip`, it returns DataLoss.
absl::StatusOr<uint64_t> ReadLogBlocks(Id128 log, uint64_t file, std::string_view bytes,
                                       absl::FunctionRef<absl::Status(std::string_view)> take,
                                       const std::function<void(uint64_t offset)>& skip = nullptr);

}  // namespace troupe
