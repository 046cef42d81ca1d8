#include "troupe/compute/output/outside_files.h"

#include <deque>
#include <utility>

#include "troupe/compute/output/listing.h"
#include "troupe/compute/output/open_files.h"

namespace troupe {
namespace {

constexpr int kOutsideEntriesMax = 10'000;  // The directory may be a user's home, on NFS.

}  // namespace

OutsideFiles::OutsideFiles(std::filesystem::path directory) : directory_(std::move(directory)) {
  namespace fs = std::filesystem;
  int entries = 0;
  for (std::deque<fs::path> pending = {directory_}; !pending.empty(); pending.pop_front()) {
    std::error_code error;
    for (fs::directory_iterator entry(pending.front(), error), end; !error && entry != end;
         entry.increment(error)) {
      if (++entries > kOutsideEntriesMax) return;
      std::error_code gone;
      if (entry->path().filename().native().starts_with('.') || entry->is_symlink(gone)) continue;
      if (entry->is_directory(gone)) pending.push_back(entry->path());
      const uint64_t length = entry->file_size(gone);
      if (!gone) lengths_[entry->path().lexically_relative(directory_)] = length;
    }
  }
}

std::optional<std::string> OutsideFiles::FirstChanged(
    const std::vector<std::string>& may_differ) const {
  for (const auto& [name, length] : lengths_) {
    std::error_code gone;
    if (std::filesystem::file_size(directory_ / name, gone) == length || gone) continue;
    if (!MayDiffer(name, may_differ) && !HasWriter(directory_ / name)) return name;
  }
  return std::nullopt;
}

}  // namespace troupe
