#include "troupe/compute/output/epoch_dir.h"

#include <fcntl.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/compute/output/file_sums.h"
#include "troupe/compute/rank_data.h"

namespace troupe {
namespace {

// Returns true if `link` leads to a place below `directory`, which is relative to the link.
bool LeadsInto(const std::filesystem::path& link, const std::filesystem::path& directory) {
  std::error_code no_link;
  return std::filesystem::read_symlink(link, no_link)
      .string()
      .starts_with(directory.string() + "/");
}

}  // namespace

std::filesystem::path EpochDir::run_dir() const {
  return absl::StrCat(output, "/.troupe/", absl::Hex(run, absl::kZeroPad16));
}

std::filesystem::path EpochDir::home() const {
  return run_dir() / absl::StrCat(absl::Dec(began_ms, absl::kZeroPad13), "-",
                                  absl::Dec(epoch, absl::kZeroPad6));
}

void EpochDir::Enter(int rank) const {
  namespace fs = std::filesystem;
  const bool is_first = fs::create_directories(files());
  fs::create_directories(home() / "ranks");
  const OutputFile mark(home() / "ranks" / std::to_string(rank), O_WRONLY | O_CREAT);
  const fs::path current = fs::path(output) / "current";
  if (!is_first || (fs::exists(fs::symlink_status(current)) && !LeadsInto(current, ".troupe"))) {
    return;
  }
  std::error_code ignored;  // The link is only a convenience, and some file systems have none.
  fs::create_symlink(files().lexically_relative(output), home() / "current", ignored);
  fs::rename(home() / "current", current, ignored);
}

void EpochDir::RequireShared(int ranks) const {
  if (std::ssize(NamesBelow(home() / "ranks")) >= ranks) return;
  throw RankError(absl::StrCat("the output directory ", output,
                               " is not the same on all machines: put it on a shared file system"));
}

void EpochDir::MarkStopped() const {
  const OwnFd mark(::open((home() / "stopped").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
}

std::vector<std::filesystem::path> EpochDir::Earlier() const {
  std::vector<std::filesystem::path> homes;
  for (const auto& entry : std::filesystem::directory_iterator(run_dir())) {
    if (entry.path() < home()) homes.push_back(entry.path());
  }
  std::ranges::sort(homes);
  return homes;
}

void EpochDir::RemoveRun() const {
  namespace fs = std::filesystem;
  std::error_code ignored;  // What stays behind does no harm. NFS keeps files that are open.
  const fs::path current = fs::path(output) / "current";
  if (LeadsInto(current, run_dir().lexically_relative(output))) fs::remove(current, ignored);
  // A node that takes over from this one must find all or nothing.
  const fs::path gone = run_dir().string() + ".gone";
  fs::rename(run_dir(), gone, ignored);
  fs::remove_all(gone, ignored);
  fs::remove(run_dir().parent_path(), ignored);
}

std::vector<std::string> NamesBelow(const std::filesystem::path& directory) {
  std::vector<std::string> names;
  if (!std::filesystem::is_directory(directory)) return names;
  const size_t prefix = directory.native().size() + 1;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory)) {
    // NFS gives such a name to a file that was removed while it is open.
    if (entry.path().filename().native().starts_with(".nfs")) continue;
    names.push_back(entry.path().native().substr(prefix));
  }
  std::ranges::sort(names);
  return names;
}

}  // namespace troupe
