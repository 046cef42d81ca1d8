#include "backup_source.h"

#include <unistd.h>

#include <filesystem>
#include <utility>

#include "troupe/rpc/status.h"

namespace troupe {
namespace {

BackupOnDisk OpenBackupFiles(const BackupSource& source, Progress& progress) {
  const bool is_input = source.path == kPipePath;
  if (std::error_code error; !is_input && !std::filesystem::is_fifo(source.path, error))
    return BackupOnDisk::Open(source.path);
  if (is_input && ::isatty(STDIN_FILENO) == 1)
    throw Failed("expected a backup from a pipe, got a terminal");
  const kj::AutoCloseFd pipe = is_input ? kj::AutoCloseFd() : BlockFile::OpenToRead(source.path);
  progress.Begin("receiving the backup", Megabytes(0));
  return ReceiveBackup(is_input ? STDIN_FILENO : pipe.get(),
                       is_input ? "the standard input" : source.path, source.temp_dir,
                       [&progress](uint64_t bytes) { progress.Set(Megabytes(bytes)); });
}

class OriginWithoutCalls final : public CallOrigin {
  kj::Promise<Payload> Call(const ActorId&, uint64_t, uint16_t, Payload,
                            const SendOptions&) override {
    return Failed("this ref is only shown");
  }
};

}  // namespace

kj::Own<CallOrigin> OriginOfShownRefs() { return kj::refcounted<OriginWithoutCalls>(); }

void BackupSource::AddFlags(Flags& flags) {
  flags.Add({"at", "TIME", "", "a time such as 2027-03-02T14:03:10Z, 14:03 or -10m",
             "For an archive: takes its last point at or before this time, and not the newest. A "
             "time without an offset is local."},
            [this](const std::string& value) { return !(at = value).empty(); });
  flags.Text("temp-dir", "DIR", temp_dir,
             "Where a backup from a pipe or from rclone is kept while it is read. Or set TMPDIR.");
}

OpenedBackup OpenBackup(const BackupSource& source, const OpenArchive& open_archive,
                        Progress& progress) {
  if (auto point = open_archive ? open_archive(source, progress) : std::nullopt)
    return *std::move(point);
  if (!source.at.empty()) {
    throw Failed(open_archive ? "--at needs an archive, but " + source.path + " is none"
                              : "--at needs the module `archive`, which this build lacks");
  }
  const BackupOnDisk stored = OpenBackupFiles(source, progress);
  return {stored.file->path(), stored.backup, stored};
}

}  // namespace troupe
