// LogNote: says how far the write-ahead log is flushed, and how many entries each shard has in each
// of its files. A node keeps it outside the log. If a part of the log is damaged, the note tells
// which shards had entries there (docs/protocol.md P3.28).
//
// Plain value.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/actors/replication/actor_update.h"
#include "troupe/actors/replication/log_format.h"

namespace troupe {

struct LogNote {
  struct Shard {
    uint64_t entries = 0;
    Version position;  // After the last of them.
  };

  // Counts the entries of the block that ends at `block_end`.
  void Take(const LogPlace& block_end, std::string_view body);
  bool Reaches(uint64_t file, uint64_t offset) const {
    return file < end.file || (file == end.file && offset <= end.offset);
  }
  uint64_t EntriesOf(ShardId shard, uint64_t file) const;
  std::optional<Version> LastPositionOf(ShardId shard) const;

  std::string Encode() const;
  static std::optional<LogNote> Decode(std::string_view bytes);

  LogPlace end;
  bool has_counts = true;                        // False for a note of 1.0.0-rc.1.
  bool is_final = false;                         // The process has written nothing after `end`.
  std::map<uint64_t, std::vector<Shard>> files;  // The lists are indexed by shard.
};

}  // namespace troupe
