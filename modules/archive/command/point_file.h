// PointFile: reads one file of an archive. ArchivePoint: all files of one point.
//
// Both never change, and any thread may read them. They block, and throw FAILED with the name of a
// file that is damaged. Rules: modules/archive/README.md A7, A9.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "troupe/archive/archive_name.h"
#include "troupe/ops/backup/cluster_feed.h"
#include "troupe/ops/backup/merged_shard.h"

namespace troupe {

// The shards among which the actors of a type are spread.
struct TypeHome {
  ShardId ShardOf(const ActorId& actor) const { return first + PlacementHash(actor) % shards; }

  ShardId first = 0;
  uint32_t shards = 1;
};

// See archive.capnp.
struct PointManifest {
  struct Shard {
    ShardPosition position;
    std::vector<FileBlock> blocks = {};
  };

  std::string Encode() const;  // With the footer.

  Id128 id = {};
  Id128 parent = {};
  absl::Time at = {};
  Id128 cluster = {};
  uint64_t generation = 0;
  uint32_t format_level = 1;
  std::string loss = {};
  std::string catalog = {};
  std::map<ShardId, Shard> shards = {};
  std::map<uint64_t, TypeHome> homes = {};  // By type.
};

class PointFile : public BlockFile {
 public:
  // Refuses a file that is not what its name says. `shown` stands for it in errors.
  PointFile(const ArchiveName& name, std::string shown, kj::AutoCloseFd fd);

  const ArchiveName& name() const { return name_; }
  const PointManifest& manifest() const { return manifest_; }

 private:
  const ArchiveName name_;
  PointManifest manifest_;
};
using PointFiles = std::vector<std::shared_ptr<const PointFile>>;  // The oldest first.

// Returns the layers of the files that have the shard, for a MergedShard.
std::vector<ShardLayer> LayersOf(std::span<const std::shared_ptr<const PointFile>> files,
                                 ShardId shard);

class ArchivePoint {
 public:
  // `files` begins with a base. Throws if one does not build on exactly the one before it.
  explicit ArchivePoint(const PointFiles& files);
  ArchivePoint Then(std::shared_ptr<const PointFile> next) const;  // Likewise.

  const PointFiles& files() const { return files_; }
  const PointManifest& manifest() const { return files_.back()->manifest(); }
  const std::map<ShardId, ShardPosition>& shards() const { return shards_; }
  const std::string& catalog() const { return *catalog_; }
  bool is_damaged() const;  // As far as any read has found.

  BackupInfo Info() const;
  StoredBackup AsBackup() const;  // Keeps the files open.

 private:
  void Add(std::shared_ptr<const PointFile> next);

  PointFiles files_;
  std::map<ShardId, ShardPosition> shards_;
  const std::string* catalog_ = nullptr;  // In the last file that has one.
};

}  // namespace troupe
