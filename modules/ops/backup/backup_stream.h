// BackupStream: writes a full backup into a pipe. ReceiveBackup(): reads one from a pipe.
//
// The bytes are those of a file of a backup (backup_encoder.h), with the blobs inside. A pipe
// cannot take bytes back, so those of an attempt that has failed stay in it, and the manifest skips
// them.
//
// Used on one event loop. Another thread writes, so that a slow reader does not block the loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "troupe/ops/backup/backup_directory.h"
#include "troupe/runtime/host.h"

namespace troupe {

class BackupStream final : public BackupEncoder {
 public:
  // `host` outlives this object. `name` stands for `pipe` in errors.
  BackupStream(Host& host, kj::AutoCloseFd pipe, std::string name);
  ~BackupStream() noexcept {}

  // Keeps the bytes in memory until the pipe has them. Wait for Written() before you add many more.
  uint64_t Append(std::string_view bytes) override;
  kj::Promise<void> Written() override { return written_.addBranch(); }
  // Closes the pipe when it has all bytes.
  kj::Promise<void> Finish(BackupInfo info, StoredBlobs blobs);
  uint64_t size() const { return size_; }

 private:
  Host& host_;
  const std::shared_ptr<kj::AutoCloseFd> pipe_;
  const std::string name_;
  uint64_t size_ = 0;
  kj::ForkedPromise<void> written_ = kj::Promise<void>(kj::READY_NOW).fork();
};

// Reads a full backup from `input` to its end. A restore reads a backup twice, so that it changes
// nothing if the backup is damaged. So unless `input` is a file, its bytes go into a file without a
// name in `directory`, which vanishes with the result. Calls `on_bytes` with their number so far.
// Blocks, and throws FAILED.
BackupOnDisk ReceiveBackup(int input, const std::string& name, const std::string& directory,
                           const std::function<void(uint64_t)>& on_bytes);
// Returns a file for a temporary backup, which vanishes when it is closed. Throws FAILED.
kj::AutoCloseFd NamelessFileIn(const std::string& directory);
// Returns TMPDIR, or else /var/tmp, because /tmp is often in memory.
std::string DefaultDirectoryForBackups();

}  // namespace troupe
