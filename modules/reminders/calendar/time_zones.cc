#include "troupe/reminders/calendar/time_zones.h"

#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

// A name may come from a caller. Abseil would also accept paths, and "localtime", which differs
// from node to node.
bool IsZoneName(const std::string& name) {
  const auto allowed = [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '/' || c == '_' || c == '-' || c == '+';
  };
  return !name.empty() && name.size() <= kTimeZoneBytesMax && name[0] >= 'A' && name[0] <= 'Z' &&
         std::ranges::all_of(name, allowed) && name.find("//") == name.npos;
}

bool IsFile(const std::string& path) {
  struct stat found;
  return ::stat(path.c_str(), &found) == 0 && S_ISREG(found.st_mode);
}

}  // namespace

absl::StatusOr<absl::TimeZone> FindTimeZone(const std::string& name) {
  if (name == "UTC") return absl::UTCTimeZone();
  const char* const chosen = std::getenv("TZDIR");
  const std::string database =
      chosen != nullptr && *chosen != '\0' ? chosen : "/usr/share/zoneinfo";
  // Abseil remembers every name for ever, also one that it has not found. So it gets only the names
  // of files that exist.
  absl::TimeZone zone;
  if (IsZoneName(name) && IsFile(database + "/" + name) && absl::LoadTimeZone(name, &zone))
    return zone;
  const std::string shown = absl::CEscape(name.substr(0, kTimeZoneBytesMax));
  if (IsZoneName(name) && !IsFile(database + "/Etc/UTC")) {
    return absl::NotFoundError(absl::StrCat("this node cannot load the time zone \"", shown,
                                            "\", because it has no zone database in ", database,
                                            ": install the package tzdata, or set TZDIR"));
  }
  return absl::NotFoundError(absl::StrCat(
      "this node knows no time zone \"", shown,
      "\": expected a name of the IANA database, such as \"Europe/Berlin\" or \"UTC\""));
}

}  // namespace troupe
