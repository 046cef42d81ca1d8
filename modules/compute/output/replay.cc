#include "troupe/compute/output/replay.h"

#include <fcntl.h>

#include <algorithm>
#include <optional>

namespace troupe {
namespace {

constexpr size_t kComparedBytes = 64 << 10;

bool IsPlainFile(const std::filesystem::path& path) {
  return std::filesystem::is_regular_file(std::filesystem::symlink_status(path));
}

// Returns the offset of the first byte of `dead` that `live` does not have. A zero matches
// anything: ranks that share a file leave holes when they die, and so does a loss of power.
std::optional<uint64_t> FirstUnrepeatedByte(const OutputFile& dead, const OutputFile& live) {
  std::vector<char> theirs(kComparedBytes);
  std::vector<char> ours(kComparedBytes);
  for (uint64_t offset = 0; offset < dead.length(); offset += kComparedBytes) {
    const auto old_bytes = dead.Read(offset, theirs);
    const auto new_bytes = live.Read(offset, ours);
    if (std::ranges::equal(old_bytes, new_bytes)) continue;
    for (size_t i = 0; i < old_bytes.size(); ++i) {
      const bool is_same = i < new_bytes.size() && old_bytes[i] == new_bytes[i];
      if (!is_same && old_bytes[i] != 0) return offset + i;
    }
  }
  return std::nullopt;
}

// The files move one by one, so that a rank that thaws cannot reach them by its working directory.
void MoveUnmatchedFiles(const std::filesystem::path& home, const Listing& restored) {
  for (const std::string& name : NamesBelow(home / "files")) {
    const std::filesystem::path file = home / "files" / name;
    if (!IsPlainFile(file)) continue;
    const ListedFile* const listed = FindListed(restored, name);
    if (listed != nullptr && (listed->history == ListedFile::History::kRewritten ||
                              std::filesystem::file_size(file) <= listed->length)) {
      continue;
    }
    const std::filesystem::path aside = home / "unmatched" / name;
    std::filesystem::create_directories(aside.parent_path());
    std::filesystem::rename(file, aside);
  }
}

// Ranks of the dead epoch may still create and remove files.
void MoveUnmatchedFilesOnce(const std::filesystem::path& home, const Listing& restored) {
  constexpr int kTriesMax = 8;
  for (int tries = 1;; ++tries) {
    try {
      MoveUnmatchedFiles(home, restored);
      break;
    } catch (const std::filesystem::filesystem_error&) {
      if (tries == kTriesMax) throw;
    }
  }
  const OutputFile mark(home / "taken", O_WRONLY | O_CREAT);
}

bool MustBeRepeated(const std::filesystem::path& dead_file, const std::filesystem::path& live_file,
                    const ListedFile* before, const ListedFile* now) {
  if (now == nullptr) return before == nullptr;  // It may be still to come.
  if (now->kind != ListedFile::Kind::kFile || now->history == ListedFile::History::kRewritten) {
    return false;
  }
  const OutputFile dead(dead_file, O_RDONLY);
  return dead.length() > now->length || FirstUnrepeatedByte(dead, OutputFile(live_file, O_RDONLY));
}

}  // namespace

void SetDeadFilesAside(const EpochDir& dir, const Listing& restored) {
  namespace fs = std::filesystem;
  for (const fs::path& home : dir.Earlier()) {
    // Without a listing, the epoch has died in its set-up. One that has stopped early may have
    // written its closing lines.
    if (fs::exists(home / "listing") && !fs::exists(home / "stopped") &&
        !fs::exists(home / "taken")) {
      MoveUnmatchedFilesOnce(home, restored);
    }
    std::error_code ignored;  // The end of the run tries again.
    fs::remove_all(home / "files", ignored);
  }
}

void ForgetRepeatedFiles(const EpochDir& dir, const Listing& before, const Listing& now) {
  for (const std::filesystem::path& home : dir.Earlier()) {
    for (const std::string& name : NamesBelow(home / "unmatched")) {
      const std::filesystem::path dead_file = home / "unmatched" / name;
      if (IsPlainFile(dead_file) &&
          !MustBeRepeated(dead_file, dir.files() / name, FindListed(before, name),
                          FindListed(now, name))) {
        std::filesystem::remove(dead_file);
      }
    }
  }
}

std::vector<ReplayDifference> ReplayDifferences(const EpochDir& dir,
                                                const std::vector<std::string>& may_differ) {
  const Listing last = ReadListing(dir.home() / "listing").value_or(Listing());
  std::vector<ReplayDifference> differences;
  for (const std::filesystem::path& home : dir.Earlier()) {
    for (const std::string& name : NamesBelow(home / "unmatched")) {
      const std::filesystem::path dead_file = home / "unmatched" / name;
      if (!IsPlainFile(dead_file) || !IsPlainFile(dir.files() / name)) continue;
      if (MayDiffer(name, may_differ)) continue;
      const OutputFile live(dir.files() / name, O_RDONLY);
      const auto history = ListedFile::Of(live, FindListed(last, name)).history;
      if (history != ListedFile::History::kGrows) continue;
      if (const auto offset = FirstUnrepeatedByte(OutputFile(dead_file, O_RDONLY), live)) {
        differences.push_back({name, *offset, dead_file});
      }
    }
  }
  return differences;
}

}  // namespace troupe
