// BlockFile: reads a file that consists of blocks of entries, a manifest that says where they are,
// and a footer with the manifest's size and checksum. Backups and the files of an archive have this
// form, with different manifests.
//
// All functions block, and throw FAILED with the name of the file. Any thread may read.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kj/io.h"
#include "troupe/actors/replication/actor_update.h"

namespace troupe {

uint32_t ChecksumOfBytes(std::string_view bytes, uint32_t earlier = 0);
// Blocks until all bytes are written. Returns false, and sets errno, if they cannot be.
bool WriteBackupBytes(int fd, std::string_view bytes);
// Like WriteBackupBytes(), for a file. It begins to flush at once: a node may share this disk, and
// its calls would wait behind one large flush at the end.
bool WriteAndBeginFlush(int fd, std::string_view bytes);
[[noreturn]] void ThrowUnwritable(const std::string& path);  // With the text for errno.

struct FileBlock {
  static FileBlock Of(uint64_t offset, std::string_view bytes) {
    return {offset, static_cast<uint32_t>(bytes.size()), ChecksumOfBytes(bytes)};
  }

  uint64_t offset = 0;
  uint32_t bytes = 0;
  uint32_t crc32c = 0;
};

class BlockFile {
 public:
  enum class Kind : uint64_t {
    kBackup = 0x6b6265'70756f7274,   // The text "troupebk".
    kArchive = 0x726165'70756f7274,  // The text "troupear".
  };
  // Returns the last bytes of a file.
  static std::string WithFooter(std::string manifest, Kind kind, uint32_t format_level);
  static kj::AutoCloseFd OpenToRead(const std::string& path);

  BlockFile(std::string path, kj::AutoCloseFd fd);  // Here, `path` is only for errors.

  int fd() const { return fd_.get(); }
  const std::string& path() const { return path_; }
  uint64_t size() const { return size_; }  // When it was opened.
  Updates Read(const FileBlock& block) const;
  [[noreturn]] void ThrowDamaged() const;
  bool is_damaged() const { return is_damaged_; }  // As far as any read has found.

 protected:
  // Returns the manifest, and sets `format_level`. Refuses a level that this program does not know.
  std::string ReadManifest(Kind kind, uint32_t& format_level);

 private:
  std::string ReadChecked(uint64_t offset, uint64_t bytes, std::optional<uint32_t> crc32c) const;

  const std::string path_;
  const kj::AutoCloseFd fd_;
  uint64_t size_ = 0;
  Kind kind_ = Kind::kBackup;
  mutable std::atomic<bool> is_damaged_ = false;
};

}  // namespace troupe
