// The backups in a directory: one file for each, with a rising number.
//
// `000001-full.backup` has everything. `000002-changes.backup` has only the actors and rows that
// differ from the backup before it, and needs all files back to the last full one. A file
// (backup_encoder.h) gets its name only when it is whole and on the disk, and never changes.
//
// All functions block, and throw FAILED with the name of a file that cannot be read or written.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "kj/io.h"
#include "troupe/ops/backup/backup_encoder.h"

namespace troupe {

struct BackupOnDisk {
  // `path` is the file of a backup, or a directory, whose newest backup counts.
  static BackupOnDisk Open(const std::string& path);
  static BackupOnDisk Of(const BackupChain& chain);

  std::string directory;
  std::shared_ptr<const BackupFile> file;  // The newest of those that it needs.
  StoredBackup backup;
  BackupChain chain;  // All those files.
};

class BackupWriter final : public BackupEncoder {
 public:
  // kChanges still makes a full backup if the directory has none of this cluster, so many changes
  // that a restore would be slow, or a trouble(). To find that out, it reads the last backup.
  enum class Kind : uint8_t { kFull, kChanges };
  // Makes the directory if need be, and locks it. It must be empty or have backups.
  BackupWriter(std::string directory, Id128 cluster, Kind kind);
  ~BackupWriter() noexcept;

  // Says which file of the last backup is damaged or missing. Usually empty.
  const std::string& trouble() const { return trouble_; }
  // The list of blobs of the newest readable backup that this cluster has made here, if any.
  const std::string& earlier_blobs() const { return earlier_blobs_; }
  void Begin() override;
  // Returns the path of the new file.
  std::string Finish(BackupInfo info, StoredBlobs blobs);

  struct Pruned {
    size_t deleted = 0;
    size_t of_other_clusters = 0;  // Files that stay for this reason alone.
    // Those of the files that stay. Unset if one of them cannot be read, and may need any blob.
    std::optional<std::set<std::string>> blob_lists = std::set<std::string>();
  };
  // Deletes all files but the newest `keep`, and those that these need. Backups of other clusters
  // stay: if a cluster is lost and starts again empty, its schedule must not delete what was lost.
  Pruned Prune(size_t keep);

 private:
  void ChooseBase(const std::string& newest);
  uint64_t Append(std::string_view bytes) override;

  const std::string directory_;
  const Id128 cluster_;
  kj::AutoCloseFd lock_;
  uint64_t number_ = 1;
  std::string trouble_;
  std::string earlier_blobs_;
  kj::AutoCloseFd file_;
  uint64_t size_ = 0;
};

}  // namespace troupe
