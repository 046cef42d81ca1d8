#include "troupe/ops/backup/backup_stream.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kReceivedAtOnce = 1 << 20;

[[noreturn]] void ThrowNoTemporaryFile(const std::string& directory) {
  Throw(Failed(absl::StrCat("cannot keep the backup in ", directory, ": ", strerror(errno),
                            "; name a directory with room for all of it in TMPDIR, or in "
                            "--temp-dir of the command `troupe`")));
}

kj::AutoCloseFd CopyToTemporaryFile(int input, const std::string& name,
                                    const std::string& directory,
                                    const std::function<void(uint64_t)>& on_bytes) {
  kj::AutoCloseFd file = NamelessFileIn(directory);
  std::string buffer(kReceivedAtOnce, '\0');
  for (uint64_t bytes = 0;;) {
    on_bytes(bytes);
    const ssize_t count = read(input, buffer.data(), buffer.size());
    if (count == 0) return file;
    if (count > 0) {
      const auto got = std::string_view(buffer).substr(0, static_cast<size_t>(count));
      if (!WriteBackupBytes(file.get(), got)) ThrowNoTemporaryFile(directory);
      bytes += got.size();
    } else if (pollfd ready{input, POLLIN, 0}; errno == EAGAIN || errno == EINTR) {
      poll(&ready, 1, -1);
    } else {
      Throw(Failed(absl::StrCat("cannot read ", name, ": ", strerror(errno))));
    }
  }
}

}  // namespace

BackupStream::BackupStream(Host& host, kj::AutoCloseFd pipe, std::string name)
    : host_(host), pipe_(std::make_shared<kj::AutoCloseFd>(kj::mv(pipe))), name_(std::move(name)) {}

uint64_t BackupStream::Append(std::string_view bytes) {
  kj::Function<void()> write = [pipe = pipe_, name = name_, bytes = std::string(bytes)] {
    if (!WriteBackupBytes(pipe->get(), bytes)) ThrowUnwritable(name);
  };
  auto offload = [this, write = kj::mv(write)]() mutable { return host_.Offload(kj::mv(write)); };
  written_ = Written().then(kj::mv(offload)).fork();
  return std::exchange(size_, size_ + bytes.size());
}

kj::Promise<void> BackupStream::Finish(BackupInfo info, StoredBlobs blobs) {
  AppendManifest(std::move(info), std::move(blobs));
  return Written().then([this] {
    // The shell may have put a file in the place of the pipe. A pipe answers EINVAL.
    if (fsync(pipe_->get()) != 0 && errno != EINVAL && errno != EROFS) ThrowUnwritable(name_);
    *pipe_ = nullptr;
  });
}

kj::AutoCloseFd NamelessFileIn(const std::string& directory) {
  std::string path = directory + "/troupe-backup-XXXXXX";
  kj::AutoCloseFd file(mkostemp(path.data(), O_CLOEXEC));
  if (file.get() < 0 || unlink(path.c_str()) != 0) ThrowNoTemporaryFile(directory);
  return file;
}

std::string DefaultDirectoryForBackups() {
  const char* named = std::getenv("TMPDIR");
  return named != nullptr ? named : "/var/tmp";
}

BackupOnDisk ReceiveBackup(int input, const std::string& name, const std::string& directory,
                           const std::function<void(uint64_t)>& on_bytes) {
  struct stat status;
  const bool is_file = fstat(input, &status) == 0 && S_ISREG(status.st_mode);
  const auto file = std::make_shared<BackupFile>(
      name, is_file ? kj::AutoCloseFd(fcntl(input, F_DUPFD_CLOEXEC, 0))
                    : CopyToTemporaryFile(input, name, directory, on_bytes));
  const Manifest& manifest = file->manifest();
  if (manifest.base != Id128() || !manifest.blobs.are_inside()) {
    Throw(Failed(absl::StrCat(
        name,
        " is a backup that needs other files of its directory: name that directory instead")));
  }
  return BackupOnDisk::Of({file});
}

}  // namespace troupe
