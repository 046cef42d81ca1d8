// BackupEncoder: turns the pages of a backup into the bytes of one file, from front to back.
//
// A file is blocks of actors, a manifest (export.capnp) that says where the blocks are, and a
// footer with the manifest's size and checksum. Bytes that the manifest does not name mean nothing.
// Subclasses say where the bytes go: BackupWriter into a directory, BackupStream into a pipe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "troupe/ops/backup/backup_file.h"

namespace troupe {

class BackupEncoder : public BackupSink {
 public:
  void Begin() override;
  void Take(ShardId shard, const Updates& page) override;
  void End(ShardId shard) override;

 protected:
  ~BackupEncoder() = default;

  // Returns the place of `bytes` in the file.
  virtual uint64_t Append(std::string_view bytes) = 0;
  void AppendManifest(BackupInfo info, StoredBlobs blobs);

  BackupChain base_;  // Only what differs from it is stored. Empty for a full backup.

 private:
  struct OpenShard {
    OpenShard(const BackupChain& chain, ShardId shard) : since_base(LayersOf(chain, shard)) {}
    ShardDifference since_base;
    std::string block;
  };

  void Add(ShardId shard, const ActorUpdate& update);
  void WriteBlock(ShardId shard);

  std::map<ShardId, OpenShard> open_;
  Manifest manifest_;
};

}  // namespace troupe
