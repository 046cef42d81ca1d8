// PendingChanges: what has come from the cluster since the last point, in a file without a name.
// WritePoint() turns it into a file of the archive, and MergeFiles() makes one file of several.
//
// All block, and throw FAILED. A file gets its name only when it is whole and on the disk.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "archive_store.h"

namespace troupe {

class PendingChanges {
 public:
  explicit PendingChanges(const std::string& directory);

  // FeedSink explains these four.
  void BeginScan(ShardId shard) { shards_[shard] = {.scan = std::vector<FileBlock>()}; }
  void BeginRun(ShardId shard) { shards_[shard].runs.emplace_back(); }
  void TakeScanned(ShardId shard, const Updates& page);
  void TakeChanges(ShardId shard, const Updates& page);

  // Ends the taking. The layers borrow from this object, and the newest is first.
  std::vector<ShardLayer> LayersOf(ShardId shard);
  bool IsScanned(ShardId shard) const;

 private:
  struct Shard {
    std::optional<std::vector<FileBlock>> scan = std::nullopt;
    std::vector<std::vector<FileBlock>> runs = {};
  };

  void Append(const Updates& page, std::vector<FileBlock>& blocks);
  void Flush();

  const std::string name_;
  kj::AutoCloseFd fd_;
  std::string unwritten_;
  uint64_t size_ = 0;
  std::map<ShardId, Shard> shards_;
  std::shared_ptr<const BlockFile> file_;  // Takes fd_ when the taking ends.
};

struct NewPoint {
  CutHead cut;
  Id128 id;
  std::vector<std::string> schemas;
  std::map<uint64_t, TypeHome> homes = {};
};

// Writes the changes since `last`. Writes a base instead if that is null, or has shards that the
// cut lacks.
std::shared_ptr<const PointFile> WritePoint(const ArchiveStore& store, ArchiverStart writer,
                                            const ArchivePoint* last, const NewPoint& point,
                                            PendingChanges& changes);
// The files follow one another.
std::shared_ptr<const PointFile> MergeFiles(const ArchiveStore& store, ArchiverStart writer,
                                            const PointFiles& files);
// Writes an empty file.
void WriteMarker(const ArchiveStore& store, const std::string& path);

inline constexpr std::string_view kUnfinishedPrefix = "unfinished-";  // Left behind by a kill.

}  // namespace troupe
