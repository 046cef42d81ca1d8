#include "troupe/archive/retention.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string>

namespace troupe {
namespace {

constexpr absl::Duration kSecondsKept = absl::Hours(1);
constexpr absl::Duration kMinutesKept = absl::Hours(24);
// So a restore reads at most 144 hours, 60 minutes, and the seconds that are not merged yet. And an
// erased actor leaves within a week after the kept span.
constexpr absl::Duration kBaseAgeMax = absl::Hours(24 * 6);

int64_t PeriodOf(absl::Time at, absl::Duration period) { return (at - absl::UnixEpoch()) / period; }

// Returns how many files of the chain end before the present period.
size_t FilesOfEndedPeriods(std::span<const SizedFile> chain, absl::Duration period) {
  const int64_t present = PeriodOf(chain.back().name.to, period);
  return static_cast<size_t>(std::ranges::count_if(
      chain, [&](const SizedFile& file) { return PeriodOf(file.name.to, period) < present; }));
}

std::optional<FilesToMerge> FilesOfOnePeriod(std::span<const SizedFile> chain,
                                             absl::Duration period) {
  const size_t ended = FilesOfEndedPeriods(chain, period);
  for (size_t first = 1, end = 1; first < ended; first = end) {
    const int64_t its = PeriodOf(chain[first].name.to, period);
    while (end < ended && PeriodOf(chain[end].name.to, period) == its) ++end;
    if (end - first > 1) return FilesToMerge{first, end - first};
  }
  return std::nullopt;
}

// A point stays if it is the one that a time of the kept span leads to.
void KeepPoints(const std::vector<absl::Time>& points, absl::Time oldest,
                std::set<absl::Time>& kept) {
  const absl::Time now = points.back();
  for (size_t i = 0; i + 1 < points.size(); ++i) {
    const absl::Time next = points[i + 1];
    const auto ends = [&](absl::Duration period) {
      return PeriodOf(points[i], period) != PeriodOf(next, period);
    };
    if (next > oldest && (next > now - kSecondsKept || ends(absl::Hours(1)) || i == 0 ||
                          (next > now - kMinutesKept && ends(absl::Minutes(1)))))
      kept.insert(points[i]);
  }
}

}  // namespace

std::optional<FilesToMerge> NextMerge(std::span<const SizedFile> chain) {
  if (chain.empty()) return std::nullopt;
  for (const absl::Duration period : {absl::Minutes(1), absl::Hours(1)}) {
    if (const auto files = FilesOfOnePeriod(chain, period)) return files;
  }
  const size_t hours = FilesOfEndedPeriods(chain, absl::Hours(1));
  if (hours < 2) return std::nullopt;
  uint64_t bytes = 0;
  for (const SizedFile& file : chain.subspan(1, hours - 1)) bytes += file.bytes;
  const bool is_old = chain[hours - 1].name.to - chain.front().name.to >= kBaseAgeMax;
  if (bytes > chain.front().bytes || is_old) return FilesToMerge{0, hours};
  return std::nullopt;
}

std::vector<ArchiveName> UnneededFiles(const ArchiveIndex& index, absl::Duration keep) {
  const std::vector<absl::Time> points = index.WholePoints();
  if (points.empty()) return {};
  const absl::Time now = points.back(), oldest = now - keep;
  std::set<absl::Time> kept = {now};
  KeepPoints(points, oldest, kept);
  // A missing file may be put back, so the points behind it stay as if it were there.
  std::vector<absl::Time> named;
  std::ranges::merge(points, index.BrokenPoints(), std::back_inserter(named));
  named.erase(std::ranges::upper_bound(named, now), named.end());
  KeepPoints(named, oldest, kept);
  std::set<std::string> needed;
  for (const ArchiveName& name : index.files()) {
    // Readers that follow the archive need each recent step, also if a longer one replaces it.
    if (name.to > std::max(oldest, now - kSecondsKept)) {
      needed.insert(name.Path());
      kept.insert(name.from);
    }
    if (!name.has_loss || name.to <= oldest) continue;
    needed.insert(name.Path());
    const auto after = std::ranges::lower_bound(points, name.to);
    if (after != points.begin()) kept.insert(name.is_base() ? after[-1] : name.from);
  }
  // The newest first, because each point adds the one that it builds on.
  while (!kept.empty()) {
    const absl::Time point = kept.extract(std::prev(kept.end())).value();
    const ArchiveName* const last = index.LastFileOf(point);
    if (last == nullptr) continue;
    needed.insert(last->Path());
    kept.insert(last->from);
  }
  std::vector<ArchiveName> unneeded;
  for (auto at = index.files().rbegin(); at != index.files().rend(); ++at) {
    if (at->to <= now && !needed.contains(at->Path())) unneeded.push_back(*at);
  }
  return unneeded;
}

}  // namespace troupe
