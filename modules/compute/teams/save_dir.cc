#include "troupe/compute/teams/save_dir.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <filesystem>
#include <fstream>

#include "absl/strings/str_format.h"
#include "troupe/compute/blob_files.h"
#include "troupe/compute/blobs/blob_sums.h"
#include "troupe/compute/os/file_bytes.h"
#include "troupe/compute/shared_dirs.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/os/posix.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;

constexpr int kCompleteStepsKept = 2;  // The newest one may turn out to be damaged.
constexpr char kLineageFile[] = "lineage";

void RequireOfDisk(const absl::Status& status) {
  if (!status.ok()) Throw(Failed(std::string(status.message())));
}

std::vector<std::string> NamesInFolder(const std::string& path) {
  std::vector<std::string> names;
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(path, error)) {
    names.push_back(entry.path().filename());
  }
  if (error && error.value() != ENOENT) RequireOfDisk(FileError("read", path, error.value()));
  return names;
}

uint64_t HashOfText(const std::string& text) {
  return HashBlobBytes(std::as_bytes(std::span(text)));
}

uint64_t HashOfProgram(const TeamOptions& options) {
  std::string text = absl::StrCat(options.build, " ", options.function);
  for (const std::string& argument : options.arguments) text += '\0' + argument;
  return HashOfText(text);
}

// The file gets its name only when the disk has all its bytes. Errors name only `dir`, so that they
// are the same for each step.
void WriteWholeFile(const std::string& dir, const fs::path& path, uint64_t origin,
                    std::initializer_list<std::span<const std::byte>> pieces) {
  const auto require = [&](bool done) {
    if (!done) RequireOfDisk(FileError("write", dir, errno));
  };
  require(::mkdir(SharedPath(path.parent_path()).c_str(), 0777) == 0 || errno == EEXIST);
  const std::string draft = absl::StrCat(path.string(), ".draft-", origin);
  const OwnFd file(::open(draft.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666));
  require(file.get() >= 0);
  KJ_DEFER(::unlink(draft.c_str()));
  RequireOfDisk(CheckShared(draft, file.get()));
  for (uint64_t offset = 0; const auto& piece : pieces) {
    RequireOfDisk(WriteFileRange(file.get(), dir, offset, piece));
    offset += piece.size();
  }
  require(::fsync(file.get()) == 0 && ::rename(draft.c_str(), path.c_str()) == 0);
  for (const fs::path& above : {path.parent_path(), path.parent_path().parent_path()}) {
    // Some directories cannot be read, and some file systems cannot sync any.
    const OwnFd folder(::open(above.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    require((folder && ::fsync(folder.get()) == 0) || errno == EACCES || errno == EINVAL);
  }
}

}  // namespace

std::string SaveDir::Folder::name() const {
  return absl::StrFormat("step-%d.ranks-%d.%016x.%016x", step, ranks, program, origin);
}

SaveDir::SaveDir(const TeamState& team)
    : team_(team),
      dir_(SharedPath(team.options.save_dir)),
      marker_("run-" + team.id.ToString()),
      program_(HashOfProgram(team.options)) {}

uint64_t SaveDir::RunIn(const std::string& dir) {
  uint64_t run = 0;
  std::ifstream(fs::path(dir) / kLineageFile) >> run;
  return run;
}

void SaveDir::Open(DiskChore& chore) const {
  std::string& note = chore.note;
  std::error_code error;
  fs::create_directories(dir_, error);
  if (error) RequireOfDisk(FileError("create", dir_, error.value()));
  const uint64_t run = RunIn(dir_);
  std::optional<RankPart> found;
  for (const Folder& folder : List()) {
    if (!IsComplete(folder)) {
      if (note.empty()) note = absl::StrCat("step ", folder.step, " is incomplete; ");
      continue;
    }
    RequireResumable(folder, run);
    found = RankPart{folder.step, {}, folder.origin};
    break;
  }
  if (found) {
    chore.parts[0] = *found;
    absl::StrAppend(&note, "the team goes on from step ", found->step, " in ", dir_);
  } else if (!note.empty() || team_.epoch > 0 || team_.options.resume) {
    absl::StrAppend(&note, dir_, " has no complete step, so the team starts from the beginning");
  }
  for (const std::string& name : NamesInFolder(dir_)) {
    const bool is_marker = name.starts_with("run-") && name.size() == marker_.size() &&
                           name.find_first_not_of("0123456789abcdef", 4) == name.npos;
    if (is_marker && name != marker_ && fs::is_empty(PathOf(name))) fs::remove(PathOf(name));
  }
  if (!fs::exists(PathOf(marker_))) WriteWholeFile(dir_, PathOf(marker_), team_.origin(), {});
  // A run without a step is resumed, too, so that its output directory is used up.
  chore.run = team_.options.resume && run != 0 ? run : team_.options.run;
  if (chore.run == run) return;
  const std::string text = absl::StrCat(chore.run, "\n");
  WriteWholeFile(dir_, PathOf(kLineageFile), team_.origin(), {std::as_bytes(std::span(text))});
}

void SaveDir::RequireResumable(const Folder& folder, uint64_t run) const {
  if (!IsOurs(folder)) {
    Throw(Failed(absl::StrCat(dir_, " has the steps of a run with ",
                              folder.program != program_
                                  ? "another executable or other arguments"
                                  : absl::StrCat(folder.ranks, " ranks, not ", team_.options.ranks),
                              ": resume the same run, or use an empty directory")));
  }
  if (run == team_.options.run || team_.options.resume) return;
  Throw(Failed(absl::StrCat(dir_, " has step ", folder.step,
                            " of an earlier run: add --resume to go on from there, if its input is "
                            "unchanged, or use an empty directory")));
}

void SaveDir::Write(uint32_t rank, const RankPart& part, const SharedBytes& bytes) const {
  RequireOpened();
  const std::string name = NameOf(rank, part);
  const uint64_t sum = HashBlobBytes(bytes.bytes()) ^ HashOfText(name);
  WriteWholeFile(dir_, PathOf(name), team_.origin(),
                 {bytes.bytes(), std::as_bytes(std::span(&sum, 1))});
}

std::optional<SharedBytes> SaveDir::Read(uint32_t rank, const RankPart& part) const {
  RequireOpened();
  const std::string name = NameOf(rank, part);
  const auto file = MapFileBytes(PathOf(name), 0, UINT64_MAX);
  if (absl::IsNotFound(file.status())) return std::nullopt;
  if (!absl::IsDataLoss(file.status())) RequireOfDisk(file.status());
  if (uint64_t sum; file.ok() && file->bytes.size() >= sizeof sum) {
    const auto bytes = file->bytes.first(file->bytes.size() - sizeof sum);
    std::memcpy(&sum, bytes.data() + bytes.size(), sizeof sum);
    if (sum == (HashBlobBytes(bytes) ^ HashOfText(name))) return SharedBytes(bytes, file->owner);
  }
  std::error_code ignored;  // A rank of an earlier epoch may have been faster.
  fs::rename(PathOf(name), PathOf(name + ".damaged"), ignored);
  return std::nullopt;
}

void SaveDir::RemoveBefore(uint64_t step) const {
  const auto folders = List();
  RequireOpened();  // After List(), so that no folder is that of a later team.
  for (int complete = 0; const Folder& folder : folders) {
    if (!IsOurs(folder) || folder.step >= step) continue;
    if (IsComplete(folder) && ++complete <= kCompleteStepsKept) continue;
    std::error_code ignored;  // NFS keeps files that are open. The next step tries again.
    fs::remove_all(PathOf(folder.name()), ignored);
  }
}

void SaveDir::RemoveAll() const {
  const auto folders = List();
  RequireOpened();
  for (const Folder& folder : folders) {
    if (IsOurs(folder)) fs::remove_all(PathOf(folder.name()));
  }
  fs::remove(PathOf(kLineageFile));
  fs::remove(PathOf(marker_));
}

std::vector<SaveDir::Folder> SaveDir::List() const {
  std::vector<Folder> folders;
  for (const std::string& name : NamesInFolder(dir_)) {
    Folder f{};
    std::sscanf(name.c_str(), "step-%20" SCNu64 ".ranks-%4d.%16" SCNx64 ".%16" SCNx64, &f.step,
                &f.ranks, &f.program, &f.origin);
    if (f.name() == name && !fs::is_symlink(PathOf(name))) folders.push_back(f);
  }
  std::ranges::sort(folders, std::greater(), &Folder::step);
  return folders;
}

bool SaveDir::IsComplete(const Folder& folder) const {
  const auto is_part = [](const std::string& name) {
    return name.starts_with("rank-") && name.find('.') == name.npos;
  };
  return std::ranges::count_if(NamesInFolder(PathOf(folder.name())), is_part) == folder.ranks;
}

bool SaveDir::IsOurs(const Folder& folder) const {
  return folder.program == program_ && folder.ranks == team_.options.ranks;
}

std::string SaveDir::NameOf(uint32_t rank, const RankPart& part) const {
  const Folder folder{part.step, team_.options.ranks, program_, part.origin};
  return absl::StrCat(folder.name(), "/rank-", rank);
}

void SaveDir::RequireOpened() const {
  if (fs::exists(PathOf(marker_))) return;
  Throw(Failed(absl::StrCat(
      dir_, " is not the same directory on all machines, or another run has taken it over")));
}

}  // namespace troupe
