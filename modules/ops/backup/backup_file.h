// BackupFile: reads one file of a directory of backups.
//
// The format is that of backup_encoder.h, and the errors are those of backup_directory.h.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "troupe/ops/backup/merged_shard.h"
#include "troupe/ops/backup/stored_backup.h"

namespace troupe {

// The blobs of a backup. Only the command `troupe` knows what they are (tools/blob_support.h).
struct StoredBlobs {
  std::string list = {};
  // Where each blob of the list begins in the backup's file. Empty if they have their own files.
  std::vector<uint64_t> offsets = {};

  bool are_inside() const { return list.empty() || !offsets.empty(); }
};

struct Manifest {
  struct Shard {
    uint32_t crc32c = 0;
    std::vector<FileBlock> blocks;
  };

  BackupInfo info;
  Id128 base;
  std::map<ShardId, Shard> shards;
  StoredBlobs blobs;

  std::string Encode() const;
  static Manifest Decode(std::string_view bytes);  // Throws if they are malformed.
};

class BackupFile : public BlockFile {
 public:
  explicit BackupFile(const std::string& path) : BackupFile(path, OpenToRead(path)) {}
  BackupFile(std::string path, kj::AutoCloseFd fd);  // Here, `path` is only for errors.

  const Manifest& manifest() const { return manifest_; }

 private:
  Manifest manifest_;
};
using BackupChain = std::vector<std::shared_ptr<const BackupFile>>;  // Newest first.

std::vector<ShardLayer> LayersOf(const BackupChain& chain, ShardId shard);

}  // namespace troupe
