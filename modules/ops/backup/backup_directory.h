// The backups in a directory: one file for each, with a rising number.
//
// `000001-full.backup` has everything. `000002-changes.backup` has only the actors and rows that
// differ from the backup before it, and needs all files back to the last full one. A file is blocks
// of actors, a manifest (export.capnp), and a footer with its size and checksum. It gets its name
// only when it is whole and on the disk, and never changes.
//
// All functions block, and throw FAILED with the name of a file that cannot be read or written.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "kj/io.h"
#include "troupe/ops/backup/backup_file.h"

namespace troupe {

struct BackupOnDisk {
  // `path` is the file of a backup, or a directory, whose newest backup counts.
  static BackupOnDisk Open(const std::string& path);

  std::string directory;
  std::string file;
  StoredBackup backup;
  std::string blobs;  // See BackupWriter::Finish().
};

class BackupWriter final : public BackupSink {
 public:
  // kChanges still makes a full backup if the directory has none of this cluster, or so many
  // changes that a restore would be slow.
  enum class Kind : uint8_t { kFull, kChanges };
  // Makes the directory if need be, and locks it. It must be empty or have backups.
  BackupWriter(std::string directory, Id128 cluster, Kind kind);
  ~BackupWriter() noexcept;

  void Begin() override;
  void Take(ShardId shard, const Updates& page) override;
  void End(ShardId shard) override;
  // Returns the path of the new file. `blobs` are stored unread.
  std::string Finish(BackupInfo info, std::string blobs);

 private:
  struct OpenShard {
    OpenShard(const BackupChain& chain, ShardId shard) : base(chain, shard) {}
    MergedShard base;
    std::string block;
  };

  void AddTombstones(ShardId shard, const ActorView* before);
  void Add(ShardId shard, const ActorUpdate& update);
  void WriteBlock(ShardId shard);
  void Write(std::string_view bytes);

  const std::string directory_;
  kj::AutoCloseFd lock_;
  uint64_t number_ = 1;
  BackupChain base_;  // Empty for a full backup.
  kj::AutoCloseFd file_;
  uint64_t size_ = 0;
  std::map<ShardId, OpenShard> open_;
  Manifest manifest_;
};

}  // namespace troupe
