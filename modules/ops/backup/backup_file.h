// BackupFile: reads one file of a directory of backups. MergedShard: reads a shard through several.
//
// The format is that of backup_encoder.h, and the errors are those of backup_directory.h.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "kj/io.h"
#include "troupe/ops/backup/stored_backup.h"

namespace troupe {

uint32_t ChecksumOfBytes(std::string_view bytes, uint32_t earlier = 0);
// Blocks until all bytes are written. Returns false, and sets errno, if they cannot be.
bool WriteBackupBytes(int fd, std::string_view bytes);
[[noreturn]] void ThrowUnwritable(const std::string& path);  // With the text for errno.

// The blobs of a backup. Only the command `troupe` knows what they are (tools/blob_support.h).
struct StoredBlobs {
  std::string list = {};
  // Where each blob of the list begins in the backup's file. Empty if they have their own files.
  std::vector<uint64_t> offsets = {};

  bool are_inside() const { return list.empty() || !offsets.empty(); }
};

struct Manifest {
  struct Block {
    uint64_t offset = 0;
    uint32_t bytes = 0;
    uint32_t crc32c = 0;
  };
  struct Shard {
    uint32_t crc32c = 0;
    std::vector<Block> blocks;
  };

  BackupInfo info;
  Id128 base;
  std::map<ShardId, Shard> shards;
  StoredBlobs blobs;

  std::string Encode() const;  // With the footer.
};

class BackupFile {
 public:
  explicit BackupFile(const std::string& path);
  BackupFile(std::string path, kj::AutoCloseFd fd);  // Here, `path` is only for errors.

  int fd() const { return fd_.get(); }
  const std::string& path() const { return path_; }
  uint64_t size() const { return size_; }
  const Manifest& manifest() const { return manifest_; }
  Updates Read(const Manifest::Block& block) const;
  [[noreturn]] void ThrowDamaged() const;

 private:
  std::string ReadChecked(uint64_t offset, uint64_t bytes, std::optional<uint32_t> crc32c) const;

  const std::string path_;
  const kj::AutoCloseFd fd_;
  uint64_t size_ = 0;
  Manifest manifest_;
};
using BackupChain = std::vector<std::shared_ptr<const BackupFile>>;  // Newest first.

class MergedShard {
 public:
  MergedShard(const BackupChain& chain, ShardId shard);
  // Begins at `first` or the next one after it, which it finds by a binary search.
  MergedShard(const BackupChain& chain, ShardId shard, ActorView first);

  // Returns the next actor or row, or null at the end. It is valid until Next().
  const ActorUpdate* get() const { return current_; }
  void Next();

 private:
  struct Layer {
    std::shared_ptr<const BackupFile> file;
    std::span<const Manifest::Block> unread;
    Updates block = {};
    Updates::Iterator at = block.begin();

    bool Fill();  // Returns false at the end.
    void SkipBlocksBefore(ActorView first);
  };
  std::vector<Layer> layers_;
  const ActorUpdate* current_ = nullptr;
};

}  // namespace troupe
