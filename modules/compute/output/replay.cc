#include "troupe/compute/output/replay.h"

#include <fcntl.h>

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"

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

bool HasBytesToRepeat(const std::string& name, uint64_t length, const ListedFile* at_step,
                      const std::vector<std::string>& may_differ) {
  if (MayDiffer(name, may_differ)) return false;
  if (at_step == nullptr) return length > 0;
  return at_step->history != ListedFile::History::kRewritten && length > at_step->length;
}

// The files move one by one, so that a rank that thaws cannot reach them by its working directory.
void MoveUnmatchedFiles(const std::filesystem::path& home, const Listing& restored,
                        const std::vector<std::string>& may_differ) {
  for (const std::string& name : NamesBelow(home / "files")) {
    const std::filesystem::path file = home / "files" / name;
    if (!IsPlainFile(file)) continue;
    if (!HasBytesToRepeat(name, std::filesystem::file_size(file), FindListed(restored, name),
                          may_differ))
      continue;
    const std::filesystem::path aside = home / "unmatched" / name;
    std::filesystem::create_directories(aside.parent_path());
    std::filesystem::rename(file, aside);
  }
}

// Ranks of the dead epoch may still create and remove files.
void MoveUnmatchedFilesOnce(const std::filesystem::path& home, const Listing& restored,
                            const std::vector<std::string>& may_differ) {
  constexpr int kTriesMax = 8;
  for (int tries = 1;; ++tries) {
    try {
      MoveUnmatchedFiles(home, restored, may_differ);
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

bool HasDoubtfulFile(const EpochDir& dir, const std::filesystem::path& home, const Listing& now) {
  return std::ranges::any_of(NamesBelow(home / "unmatched"), [&](const std::string& name) {
    const ListedFile* const file = FindListed(now, name);
    const std::filesystem::path dead_file = home / "unmatched" / name;
    return file != nullptr && file->kind == ListedFile::Kind::kFile &&
           file->history == ListedFile::History::kUnchanged && IsPlainFile(dead_file) &&
           FirstUnrepeatedByte(OutputFile(dead_file, O_RDONLY),
                               OutputFile(dir.files() / name, O_RDONLY));
  });
}

std::filesystem::path MarkOfGoingBack(const std::filesystem::path& home, uint64_t from_step,
                                      uint64_t to_step) {
  return home / "went-back" / absl::StrCat(from_step, "-", to_step);
}

}  // namespace

void SetDeadFilesAside(const EpochDir& dir, const Listing& restored,
                       const std::vector<std::string>& may_differ) {
  namespace fs = std::filesystem;
  for (const fs::path& home : dir.Earlier()) {
    // Without a listing, the epoch has died in its set-up. One that has stopped early may have
    // written its closing lines.
    if (fs::exists(home / "listing") && !fs::exists(home / "stopped") &&
        !fs::exists(home / "taken")) {
      MoveUnmatchedFilesOnce(home, restored, may_differ);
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

bool NeedsReplay(const EpochDir& dir, const Listing& before, const Listing& now,
                 const std::vector<std::string>& may_differ) {
  namespace fs = std::filesystem;
  const std::vector<fs::path> homes = dir.Earlier();
  const auto went_back = [](const fs::path& home) { return fs::exists(home / "went-back"); };
  if (homes.empty() || std::ranges::any_of(homes, went_back)) return false;
  // The oldest epoch is the one that ran from the beginning: see OutputSteps::BeginRun().
  const auto has_doubt = [&](const fs::path& home) { return HasDoubtfulFile(dir, home, now); };
  if (fs::exists(homes.front() / "unmatched") && std::ranges::none_of(homes, has_doubt))
    return false;
  return std::ranges::any_of(now, [&](const auto& entry) {
    const auto& [name, file] = entry;
    return file.history != ListedFile::History::kRewritten &&
           HasBytesToRepeat(name, file.length, FindListed(before, name), may_differ);
  });
}

void NoteGoingBack(const EpochDir& dir, uint64_t from_step, uint64_t to_step) {
  std::filesystem::create_directories(MarkOfGoingBack(dir.home(), from_step, to_step));
}

void NoteSaving(const EpochDir& dir, uint64_t from_step, uint64_t to_step) {
  for (const std::filesystem::path& home : dir.Earlier()) {
    if (!std::filesystem::exists(MarkOfGoingBack(home, from_step, to_step))) continue;
    const OutputFile mark(home / "met", O_WRONLY | O_CREAT);
  }
}

bool HasComparedNewFiles(const EpochDir& dir) {
  return std::ranges::any_of(dir.Earlier(), [](const std::filesystem::path& home) {
    return std::filesystem::exists(home / "met");
  });
}

std::vector<ReplayDifference> ReplayDifferences(const EpochDir& dir) {
  const Listing last = ReadListing(dir.home() / "listing").value_or(Listing());
  std::vector<ReplayDifference> differences;
  for (const std::filesystem::path& home : dir.Earlier()) {
    for (const std::string& name : NamesBelow(home / "unmatched")) {
      const std::filesystem::path dead_file = home / "unmatched" / name;
      if (!IsPlainFile(dead_file) || !IsPlainFile(dir.files() / name)) continue;
      const OutputFile live(dir.files() / name, O_RDONLY);
      const auto history = ListedFile::Of(live, FindListed(last, name)).history;
      if (history == ListedFile::History::kRewritten) continue;
      if (const auto offset = FirstUnrepeatedByte(OutputFile(dead_file, O_RDONLY), live)) {
        const bool is_certain =
            history == ListedFile::History::kGrows || std::filesystem::exists(home / "met");
        differences.push_back({name, *offset, dead_file, is_certain});
      }
    }
  }
  return differences;
}

}  // namespace troupe
