#include "archive_store.h"

#include <sys/resource.h>

#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "rclone.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr absl::Duration kSweepEvery = absl::Hours(1);

class DirectoryStore final : public ArchiveStore {
 public:
  explicit DirectoryStore(const std::string& directory) : ArchiveStore(directory, directory) {}

  std::vector<std::string> List(const std::string& folder) const override {
    return ListLocal(folder);
  }
  void Upload(const std::vector<std::string>&) const override {}
  void UploadIfOtherSize(const std::vector<std::string>&) const override {}
  void Delete(const std::vector<std::string>& paths) const override { DeleteLocal(paths); }
  void DropCopies(const std::vector<std::string>&) const override {}

 private:
  void Fetch(const std::vector<std::string>&) const override {}
};

class RcloneStore final : public ArchiveStore {
 public:
  RcloneStore(const std::string& location, const std::string& local)
      : ArchiveStore(location, std::filesystem::absolute(local)),
        remote_(location.substr(location.find(':') + 1)) {}

  std::vector<std::string> List(const std::string& folder) const override {
    const std::string prefix = folder.empty() ? "" : folder + "/";
    const RcloneResult listed = RunRclone(
        {"lsf", "--recursive", "--fast-list", "--files-only", "--", PathOnRemote(folder)});
    if (listed.is_not_found() && !folder.empty()) return {};
    if (listed.is_not_found()) {
      Throw(Failed(absl::StrCat("cannot list ", location(),
                                ", because the bucket or folder does not exist: check the name, "
                                "or make it with `rclone mkdir ",
                                remote_, "`")));
    }
    listed.Require("cannot list " + location());
    std::vector<std::string> paths;
    for (const auto line : absl::StrSplit(listed.output, '\n', absl::SkipEmpty()))
      paths.push_back(absl::StrCat(prefix, line));
    return paths;
  }
  // One at a time, so that a reader never sees a file before those that it builds on.
  void Upload(const std::vector<std::string>& paths) const override {
    Run({"copy", "--no-check-dest", "--check-first", "--order-by=name", "--transfers=1"}, paths,
        {local(), remote_}, "cannot write to ");
  }
  void UploadIfOtherSize(const std::vector<std::string>& paths) const override {
    Run({"copy", "--size-only"}, paths, {local(), remote_}, "cannot write to ");
  }
  void Delete(const std::vector<std::string>& paths) const override {
    Run({"delete"}, paths, {remote_}, "cannot delete old files of ");
    DeleteLocal(paths);
    if (paths.empty() || absl::Now() < next_sweep_) return;
    next_sweep_ = absl::Now() + kSweepEvery;
    // A remote with real folders, such as SFTP, would gain an empty one each minute. An error here
    // costs only their room.
    RunRclone({"rmdirs", "--leave-root", "--fast-list", "--", remote_});
  }
  void DropCopies(const std::vector<std::string>& paths) const override { DeleteLocal(paths); }

 private:
  void Fetch(const std::vector<std::string>& paths) const override {
    Run({"copy", "--transfers=16"}, paths, {remote_, local()}, "cannot read from ");
  }
  void Run(std::vector<std::string> command, const std::vector<std::string>& paths,
           const std::vector<std::string>& places, const char* failure) const {
    if (paths.empty()) return;
    command.insert(command.end(), {"--no-traverse", "--files-from-raw=-", "--"});
    command.insert(command.end(), places.begin(), places.end());
    RunRclone(command, absl::StrJoin(paths, "\n")).Require(failure + location());
  }
  std::string PathOnRemote(const std::string& folder) const {
    return absl::StrCat(remote_, folder.empty() || remote_.ends_with(':') ? "" : "/", folder);
  }

  const std::string remote_;
  mutable absl::Time next_sweep_ = absl::InfinitePast();  // Only one thread deletes.
};

}  // namespace

bool ArchiveStore::IsArchive(const std::string& location) {
  std::error_code error;
  const auto has = [&](const char* folder) {
    return std::filesystem::is_directory(absl::StrCat(location, "/", folder), error);
  };
  return IsRemote(location) || has(ArchiverStart::kFolder) || has("bases");
}

std::unique_ptr<ArchiveStore> ArchiveStore::At(const std::string& location,
                                               const std::string& local) {
  // While a bucket is away, a point has thousands of files.
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  if (!IsRemote(location)) return std::make_unique<DirectoryStore>(location);
  // rclone would take it for a directory here, and the archive would burn with this machine.
  if (location.find(':') == location.rfind(':'))
    Throw(Failed("expected rclone:REMOTE:PATH, with a colon after the remote, got " + location));
  return std::make_unique<RcloneStore>(location, local);
}

void ArchiveStore::FetchLacking(const std::vector<ArchiveName>& names) const {
  std::vector<std::string> lacking = PathsOf(names);
  std::erase_if(lacking, [this](const std::string& path) {
    std::error_code error;
    return std::filesystem::exists(absl::StrCat(local_, "/", path), error);
  });
  Fetch(lacking);
}

PointFiles ArchiveStore::Open(const std::vector<ArchiveName>& names) const {
  FetchLacking(names);
  PointFiles files;
  files.reserve(names.size());
  for (const ArchiveName& name : names) files.push_back(OpenLocal(name));
  return files;
}

std::shared_ptr<const PointFile> ArchiveStore::OpenLocal(const ArchiveName& name) const {
  const std::string path = "/" + name.Path();
  return std::make_shared<PointFile>(name, location_ + path, BlockFile::OpenToRead(local_ + path));
}

std::vector<std::string> ArchiveStore::ListLocal(const std::string& folder) const {
  namespace fs = std::filesystem;
  std::vector<std::string> paths;
  std::error_code error;
  for (fs::directory_iterator at(fs::path(local_) / folder, error), end; at != end;
       at.increment(error)) {
    const std::string path = fs::path(folder) / at->path().filename();
    if (std::error_code ignored; !folder.empty() || !at->is_directory(ignored)) {
      paths.push_back(path);
    } else if (path != "lost+found") {
      for (std::string& inner : ListLocal(path)) paths.push_back(std::move(inner));
    }
  }
  // The archiver may have deleted a folder a moment ago.
  if (error && (folder.empty() || error != std::errc::no_such_file_or_directory))
    Throw(Failed(absl::StrCat("cannot list ", local_, "/", folder, ": ", error.message())));
  return paths;
}

void ArchiveStore::DeleteLocal(const std::vector<std::string>& paths) const {
  for (const std::string& path : paths) {
    const auto file = std::filesystem::path(local_) / path;
    if (::unlink(file.c_str()) != 0 && errno != ENOENT) ThrowUnwritable(file);
    ::rmdir(file.parent_path().c_str());  // Fails unless it is empty.
  }
}

std::vector<std::string> PathsOf(const std::vector<ArchiveName>& names) {
  std::vector<std::string> paths;
  paths.reserve(names.size());
  for (const ArchiveName& name : names) paths.push_back(name.Path());
  return paths;
}

}  // namespace troupe
