// The files of a redo log, and how they are read. Numbers are little-endian.
//
// The folder has numbered files, and at most one *marker*: an empty file whose name says that the
// log has all that the node acknowledged. A file is a sequence of *blocks*, each of one write. The
// first block is a RedoFileHead. The others have entries: a RedoEntryHead and the updates of a
// copy.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "troupe/actors/replication/restored_copy.h"
#include "troupe/runtime/redo_files.h"

namespace troupe {

inline constexpr uint64_t kRedoFormat = 5;

struct RedoBlockHead {
  enum class Kind : uint64_t {
    kFileHead,
    kEntries,
    kImaged,  // Empty. This file has an image of every actor, so no earlier file is needed.
  } kind;
  uint64_t size;
  uint64_t checksum;       // Of the contents.
  uint64_t head_checksum;  // A damaged size must not look like a write that a kill has cut short.
};

struct RedoFileHead {
  uint64_t format = kRedoFormat;
  Id128 log;
  uint64_t first;           // The oldest file that was needed when this one began.
  uint64_t previous_bytes;  // Of the whole blocks in the file before this one.
};

struct RedoEntryHead {
  uint64_t cluster;  // Half of its id.
  uint64_t lineage;  // 0 erases the copy.
  Version position;
  Version mark;
  ShardId shard;
  uint32_t size;  // Of the updates.
};

// Overwrites the first bytes of `block` with the head for the others.
void SealRedoBlock(RedoBlockHead::Kind kind, std::string& block);

std::string RedoFileName(uint64_t number);
std::vector<uint64_t> RedoFileNumbers(const std::vector<std::string>& names);  // Sorted.
// The log is whole for as long as RedoFiles::CacheId() is `cache`, or for ever if that is kFlushed.
std::string RedoMarkerName(Id128 log, std::string_view cache);
inline constexpr std::string_view kFlushed = "flushed";
// A clean stop leaves an empty file that names the last file and its size. A later end sorts
// higher.
std::string RedoEndName(uint64_t last, uint64_t last_bytes);
inline constexpr char kRedoEnd[] = "end-";

struct RedoContents {
  struct Copy {
    uint64_t cluster = 0;
    RestoredCopy restored;
  };
  Id128 log;
  std::string marker;
  uint64_t first = 0;       // The oldest file that is needed.
  uint64_t last = 0;        // The newest file.
  uint64_t last_bytes = 0;  // Of its whole blocks.
  uint64_t bytes = 0;       // Of all files that were read.
  std::map<ShardId, Copy> copies;
};

// Reads the log, whose folder has these `names`. Errors: DataLoss, with the reason, if the log may
// lack something; FailedPrecondition for another format; those of `files`.
absl::StatusOr<RedoContents> ReadRedoLog(RedoFiles& files, const std::vector<std::string>& names,
                                         absl::Time now);

}  // namespace troupe
