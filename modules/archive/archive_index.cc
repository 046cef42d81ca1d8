#include "troupe/archive/archive_index.h"

#include <algorithm>
#include <iterator>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"

namespace troupe {

ArchiveIndex::ArchiveIndex(const std::vector<std::string>& paths) {
  for (const std::string& path : paths) {
    if (const auto name = ArchiveName::Parse(path)) {
      files_.push_back(*name);
    } else if (const auto start = ArchiverStart::OfMarker(path)) {
      starts_.insert(*start);
    }
  }
  std::ranges::sort(files_, {}, [](const ArchiveName& name) {
    return std::tuple(absl::ToUnixMillis(name.to), absl::ToUnixMillis(name.from), name.writer);
  });
  // In this order, the ways to a file's first point are known.
  for (size_t i = 0; i < files_.size(); ++i) {
    const ArchiveName& name = files_[i];
    const std::optional<Way> before = name.is_base() ? Way() : points_[name.from];
    std::optional<Way>& best = points_[name.to];
    if (before && (!best || before->files + 1 < best->files)) best = Way{before->files + 1, i};
  }
}

std::vector<absl::Time> ArchiveIndex::WholePoints() const {
  std::vector<absl::Time> out;
  for (const auto& [at, way] : points_) {
    if (way) out.push_back(at);
  }
  return out;
}

std::vector<absl::Time> ArchiveIndex::BrokenPoints() const {
  std::vector<absl::Time> out;
  for (const auto& [at, way] : points_) {
    if (!way) out.push_back(at);
  }
  return out;
}

std::span<const ArchiveName> ArchiveIndex::FilesTo(absl::Time point) const {
  const auto found = std::ranges::equal_range(files_, point, {}, &ArchiveName::to);
  return {found.begin(), found.end()};
}

const ArchiveName* ArchiveIndex::LastFileOf(absl::Time point) const {
  const std::span<const ArchiveName> files = FilesTo(point);
  if (files.empty()) return nullptr;
  const std::optional<Way>& way = points_.at(point);
  return way ? &files_[way->last] : &files.front();
}

std::vector<ArchiveName> ArchiveIndex::ChainOf(absl::Time point) const {
  std::vector<ArchiveName> chain;
  for (auto at = points_.find(point); at != points_.end(); at = points_.find(chain.back().from)) {
    const std::optional<Way>& way = at->second;
    if (!way) break;
    chain.push_back(files_[way->last]);
  }
  std::ranges::reverse(chain);
  return chain;
}

absl::Time ArchiveIndex::PointAt(absl::Time at, const std::string& archive) const {
  if (points_.empty()) Throw(Failed(archive + " has no point yet"));
  const auto is_whole = [](const auto& point) { return point.second.has_value(); };
  const auto later = points_.upper_bound(at);
  if (later != points_.begin() && is_whole(*std::prev(later))) return std::prev(later)->first;
  const auto before = std::find_if(std::make_reverse_iterator(later), points_.rend(), is_whole);
  const auto after = std::find_if(later, points_.end(), is_whole);
  if (later == points_.begin() && after != points_.end()) {
    Throw(Failed(absl::StrCat(archive, " has nothing as old as ", TextOfPoint(at),
                              ": its oldest point is ", TextOfPoint(after->first))));
  }
  std::string error = absl::StrCat(archive, " lacks the file that leads to its point ",
                                   TextOfPoint(before.base()->first), ": put that file back");
  if (before != points_.rend())
    absl::StrAppend(&error, ", or take the last whole point before it with --at ",
                    TextOfPoint(before->first));
  if (after != points_.end())
    absl::StrAppend(&error, ", or the next one with --at ", TextOfPoint(after->first));
  Throw(Failed(error));
}

}  // namespace troupe
