#include "troupe/ops/backup/block_file.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/membership/map/format_level.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/os/crc32c.h"

namespace troupe {
namespace {

// Every format level keeps this footer, so that an older program can say why it refuses the file.
struct BlockFileFooter {
  uint64_t manifest_bytes = 0;
  // Of the manifest, XOR the level. A damaged level is then not taken for that of a newer troupe.
  uint32_t crc32c = 0;
  uint32_t format_level = 0;
  BlockFile::Kind kind = {};
};

[[noreturn]] void ThrowErrno(const char* what, const std::string& path) {
  Throw(Failed(absl::StrCat(what, path, ": ", std::generic_category().message(errno))));
}

}  // namespace

uint32_t ChecksumOfBytes(std::string_view bytes, uint32_t earlier) {
  return Crc32c(std::as_bytes(std::span(bytes)), earlier);
}

bool WriteBackupBytes(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    if (const ssize_t written = write(fd, bytes.data(), bytes.size()); written >= 0) {
      bytes.remove_prefix(static_cast<size_t>(written));
    } else if (pollfd room{fd, POLLOUT, 0}; errno == EAGAIN || errno == EINTR) {
      poll(&room, 1, -1);
    } else {
      return false;
    }
  }
  return true;
}

bool WriteAndBeginFlush(int fd, std::string_view bytes) {
  return WriteBackupBytes(fd, bytes) &&
         (sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0 ||
          (errno != EIO && errno != ENOSPC && errno != EDQUOT));
}

void ThrowUnwritable(const std::string& path) { ThrowErrno("cannot write ", path); }

std::string BlockFile::WithFooter(std::string manifest, Kind kind, uint32_t format_level) {
  AppendFlat(BlockFileFooter{manifest.size(), ChecksumOfBytes(manifest) ^ format_level,
                             format_level, kind},
             manifest);
  return manifest;
}

kj::AutoCloseFd BlockFile::OpenToRead(const std::string& path) {
  kj::AutoCloseFd fd(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (fd.get() < 0) ThrowErrno("cannot read ", path);
  return fd;
}

BlockFile::BlockFile(std::string path, kj::AutoCloseFd fd)
    : path_(std::move(path)), fd_(kj::mv(fd)) {
  struct stat status {};
  if (fstat(fd_.get(), &status) != 0) ThrowErrno("cannot read ", path_);
  size_ = static_cast<uint64_t>(status.st_size);
}

std::string BlockFile::ReadManifest(Kind kind, uint32_t& format_level) {
  kind_ = kind;
  BlockFileFooter footer;
  const std::string end = ReadChecked(size_ - sizeof footer, sizeof footer, std::nullopt);
  if (std::string_view in = end; !TakeFlat(in, footer)) ThrowDamaged();
  if (kind == Kind::kBackup && footer.kind == Kind::kArchive)
    Throw(
        Failed(path_ + " is one file of an archive: name the whole archive, and a time with --at"));
  if (footer.kind != kind) ThrowDamaged();
  std::string manifest = ReadChecked(size_ - sizeof footer - footer.manifest_bytes,
                                     footer.manifest_bytes, footer.crc32c ^ footer.format_level);
  if (footer.format_level == 0) ThrowDamaged();
  const char* const what = kind == Kind::kBackup ? "the backup " : "the archive's file ";
  if (auto known = CheckKnowsLevel(what + path_, footer.format_level); !known.ok())
    Throw(Failed(std::string(known.message())));
  format_level = footer.format_level;
  return manifest;
}

void BlockFile::ThrowDamaged() const {
  is_damaged_ = true;
  if (kind_ == Kind::kArchive) {
    Throw(Failed(path_ + " is damaged or incomplete: put a good copy back, or else move it out of "
                         "the archive, because other files may have the same changes"));
  }
  Throw(
      Failed(path_ +
             " is damaged or incomplete: restore from another copy of it, or from another backup"));
}

std::string BlockFile::ReadChecked(uint64_t offset, uint64_t bytes,
                                   std::optional<uint32_t> crc32c) const {
  if (offset > size_ || bytes > size_ - offset) ThrowDamaged();
  std::string out(bytes, '\0');
  if (pread(fd_.get(), out.data(), bytes, static_cast<off_t>(offset)) != std::ssize(out) ||
      (crc32c && *crc32c != ChecksumOfBytes(out)))
    ThrowDamaged();
  return out;
}

Updates BlockFile::Read(const FileBlock& block) const {
  std::string bytes = ReadChecked(block.offset, block.bytes, block.crc32c);
  if (!Updates::Check(bytes)) ThrowDamaged();
  return Updates(std::move(bytes));
}

}  // namespace troupe
