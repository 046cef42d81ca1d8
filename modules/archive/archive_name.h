// ArchiveName: the name of a file of an archive, which says from which point to which it leads.
//
//   bases/20270302T140000.412Z.3-9f2c01ab.base
//   20270302T1403/20270302T140309.871Z-20270302T140310.874Z.3-9f2c01ab.changes
//   archivers/3-9f2c01ab.CLUSTER
//
// A file of changes lies in the folder of the minute of its first point, so a reader finds the next
// one in a short listing. It ends with `.loss` if the cluster has lost data between its points.
// "3-9f2c01ab" is the start of an archiver that has written it, so no file is ever overwritten.
//
// Pure. This is a stored format.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/time/time.h"

namespace troupe {

struct ArchiverStart {
  static constexpr const char* kFolder = "archivers";
  // Returns the start and the id of its cluster, or nothing if `path` is not that of a marker.
  static std::optional<std::pair<ArchiverStart, std::string>> OfMarker(std::string_view path);

  std::string ToString() const;
  std::string MarkerPath(const std::string& cluster) const;  // Of an empty file.
  friend auto operator<=>(const ArchiverStart&, const ArchiverStart&) = default;

  uint32_t number = 0;  // Higher than that of all starts which the archive had.
  uint32_t random = 0;
};

struct ArchiveName {
  static std::optional<ArchiveName> Parse(std::string_view path);  // Nothing for any other file.
  static std::string FolderOfChangesFrom(absl::Time from);

  std::string Path() const;
  bool is_base() const { return from == absl::InfinitePast(); }
  friend bool operator==(const ArchiveName&, const ArchiveName&) = default;

  absl::Time from = absl::InfinitePast();  // Both are in whole milliseconds.
  absl::Time to = {};
  ArchiverStart writer = {};
  bool has_loss = false;
};

std::string TextOfPoint(absl::Time at);  // Such as "2027-03-02T14:03:10.874Z".

// Reads a time as an operator types it: "2027-03-02T14:03:10Z", "2027-03-02 14:03", "14:03" for the
// last such time, "2027-03-02" for its midnight, "-10m", "2d ago" or "@1804000000". A time without
// an offset is one of `zone`.
// Throws FAILED if the text is none of these, or if a change of the clocks makes it ambiguous.
absl::Time ParsePointInTime(std::string_view text, absl::Time now, absl::TimeZone zone);
// Like absl::ParseDuration(), but also takes whole days and weeks, as in "30d" or "1d12h".
std::optional<absl::Duration> ParseLongDuration(std::string_view text);

}  // namespace troupe
