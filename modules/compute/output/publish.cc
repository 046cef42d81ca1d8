#include "troupe/compute/output/publish.h"

#include <fcntl.h>
#include <zlib.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <memory>
#include <set>

#include "absl/strings/str_cat.h"
#include "troupe/compute/output/output_steps.h"
#include "troupe/compute/output/replay.h"
#include "troupe/compute/rank_data.h"

namespace troupe {
namespace {

constexpr size_t kDifferencesNamedMax = 4;

void PublishFile(const EpochDir& dir, const std::filesystem::path& from,
                 const std::filesystem::path& to) {
  namespace fs = std::filesystem;
  // The ranks may have linked an input file into their directory. It must not replace itself.
  if (std::error_code missing; fs::equivalent(from, to, missing)) return;
  const fs::path draft = dir.home() / "publishing";
  fs::remove(draft);
  if (fs::is_symlink(from)) {
    fs::copy_symlink(from, draft);
  } else {
    if (::link(from.c_str(), draft.c_str()) != 0) fs::copy_file(from, draft);
    OutputFile(draft, O_RDONLY).Sync();
  }
  std::error_code error;
  fs::rename(draft, to, error);
  if (error == std::errc::cross_device_link) {
    fs::copy(draft, to, fs::copy_options::overwrite_existing | fs::copy_options::copy_symlinks);
  } else if (error) {
    throw RankError(absl::StrCat("cannot write ", to.string(), ": ", error.message()));
  }
}

// A compressor that outlives its rank by a moment sees the end of its input, and closes its stream
// where the replay goes on. So for gzip files, the decompressed bytes decide.
bool RepeatsGzipContents(const std::filesystem::path& dead, const std::filesystem::path& live) {
  constexpr int kUnzippedBytes = 64 << 10;
  using GzipFile = std::unique_ptr<gzFile_s, int (*)(gzFile)>;
  const GzipFile old_file(::gzopen(dead.c_str(), "rbe"), ::gzclose);
  const GzipFile new_file(::gzopen(live.c_str(), "rbe"), ::gzclose);
  if (!old_file || !new_file || ::gzdirect(old_file.get()) != 0) return false;
  std::vector<char> theirs(kUnzippedBytes);
  std::vector<char> ours(kUnzippedBytes);
  while (true) {
    const int count = ::gzread(old_file.get(), theirs.data(), kUnzippedBytes);
    if (count <= 0) return count == 0;
    if (::gzread(new_file.get(), ours.data(), static_cast<unsigned>(count)) != count ||
        !std::equal(theirs.begin(), theirs.begin() + count, ours.begin())) {
      return false;
    }
  }
}

void WarnOfDoubt(const ReplayDifference& doubt) {
  const std::string text =
      absl::StrCat("the new file ", doubt.name,
                   " differs from its version before the restart, and the run could not check why. "
                   "Either the ranks were still writing it, or the checkpoint lacks something, "
                   "which --rehearse helps to find");
  std::fprintf(stderr, "troupe: %s\n", text.c_str());
}

std::string KeepBothVersions(const EpochDir& dir, const std::vector<ReplayDifference>& all) {
  std::string text;
  std::set<std::string> names;
  for (const ReplayDifference& one : all) {
    if (!names.insert(one.name).second) continue;
    PublishFile(dir, one.dead_file, absl::StrCat(dir.output, "/", one.name, ".before-restart"));
    if (names.size() > kDifferencesNamedMax) continue;
    absl::StrAppend(&text, text.empty() ? "" : ", ", one.name, " from byte ", one.offset, " on");
  }
  if (names.size() > kDifferencesNamedMax) {
    absl::StrAppend(&text, ", and ", names.size() - kDifferencesNamedMax, " more files");
  }
  return text;
}

}  // namespace

void PublishOutput(const EpochDir& dir) {
  namespace fs = std::filesystem;
  CheckLinkedFiles(dir, ReadListing(dir.home() / "linked").value_or(Listing()), LinkCheck::kBytes);
  std::vector<ReplayDifference> differences = ReplayDifferences(dir);
  std::erase_if(differences, [&](const ReplayDifference& one) {
    return RepeatsGzipContents(one.dead_file, dir.files() / one.name);
  });
  if (std::ranges::none_of(differences, &ReplayDifference::is_certain)) {
    if (!differences.empty() && !HasComparedNewFiles(dir)) WarnOfDoubt(differences.front());
    differences.clear();
  }
  std::set<fs::path> directories = {dir.output};
  std::map<fs::path, uint32_t>
      modes;  // Of new directories, which stay writable until they are full.
  for (const std::string& name : NamesBelow(dir.files())) {
    const fs::path from = dir.files() / name;
    const fs::path to = fs::path(dir.output) / name;
    const fs::file_status status = fs::symlink_status(from);
    // The link `current` would make a file of that name look published.
    if (name == "current" && fs::is_symlink(to)) fs::remove(to);
    if (fs::is_directory(status)) {
      if (fs::create_directories(to)) {
        modes[to] = static_cast<uint32_t>(status.permissions());
        SetFileMode(to, modes[to] | S_IRWXU);
      }
      directories.insert(to);
    } else if (fs::is_regular_file(status) || fs::is_symlink(status)) {
      PublishFile(dir, from, to);
    }
  }
  const std::string differing = KeepBothVersions(dir, differences);
  for (const auto& [directory, mode] : modes) SetFileMode(directory, mode);
  for (const fs::path& directory : directories) SyncNamesIn(directory);
  if (differing.empty()) return;
  throw RankError(absl::StrCat(
      "after a restart, the ranks have written other bytes than before it: ", differing,
      "\nThe run has reached its end. ", dir.output,
      " has its files, and the earlier versions as NAME.before-restart. The checkpoint probably "
      "lacks a variable or a buffer, which --rehearse helps to find. If the file has times, exempt "
      "it with --may-differ."));
}

}  // namespace troupe
