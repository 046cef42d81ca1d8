#include "troupe/reminders/calendar/time_zones.h"

#include <link.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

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

// A package manager such as conda puts the zones beside the program, or beside the libraries of a
// program that was built with it.
std::string FindDatabase() {
  std::error_code unknown;
  std::vector<std::filesystem::path> files = {
      std::filesystem::read_symlink("/proc/self/exe", unknown)};
  const auto add_abseil = [](dl_phdr_info* library, size_t, void* out) {
    if (absl::StrContains(library->dlpi_name, "/libabsl_time"))
      static_cast<decltype(files)*>(out)->emplace_back(library->dlpi_name);
    return 0;
  };
  ::dl_iterate_phdr(add_abseil, &files);
  for (const auto& file : files) {
    const std::string database = file.parent_path() / "../share/zoneinfo";
    if (file.is_absolute() && IsFile(database + "/Etc/UTC")) return database;
  }
  return "/usr/share/zoneinfo";
}

std::string Database() {
  const char* const chosen = std::getenv("TZDIR");
  if (chosen != nullptr && *chosen != '\0') return chosen;
  static const auto* const found = new std::string(FindDatabase());
  return *found;
}

// The old names that browsers report. Debian 13 has no files for them, and an image may lack the
// list in tzdata.zi.
constexpr std::pair<const char*, const char*> kRenamedZones[] = {
    {"Africa/Asmera", "Africa/Asmara"},
    {"America/Buenos_Aires", "America/Argentina/Buenos_Aires"},
    {"America/Catamarca", "America/Argentina/Catamarca"},
    {"America/Cordoba", "America/Argentina/Cordoba"},
    {"America/Godthab", "America/Nuuk"},
    {"America/Indianapolis", "America/Indiana/Indianapolis"},
    {"America/Jujuy", "America/Argentina/Jujuy"},
    {"America/Louisville", "America/Kentucky/Louisville"},
    {"America/Mendoza", "America/Argentina/Mendoza"},
    {"Asia/Calcutta", "Asia/Kolkata"},
    {"Asia/Katmandu", "Asia/Kathmandu"},
    {"Asia/Rangoon", "Asia/Yangon"},
    {"Asia/Saigon", "Asia/Ho_Chi_Minh"},
    {"Atlantic/Faeroe", "Atlantic/Faroe"},
    {"Europe/Kiev", "Europe/Kyiv"},
    {"Pacific/Enderbury", "Pacific/Kanton"},
    {"Pacific/Ponape", "Pacific/Pohnpei"},
    {"Pacific/Truk", "Pacific/Chuuk"},
};

// Returns the zone of which `name` is another name, or an empty text.
std::string TargetOfLink(const std::string& database, const std::string& name) {
  using Links = std::map<std::string, std::string>;
  static std::mutex mutex;
  static auto& by_database = *new std::map<std::string, Links>();
  const std::lock_guard lock(mutex);
  const auto [entry, is_new] = by_database.try_emplace(database);
  Links& links = entry->second;
  if (is_new) {
    links.insert(std::begin(kRenamedZones), std::end(kRenamedZones));
    std::ifstream file(database + "/tzdata.zi");
    for (std::string line; std::getline(file, line);) {
      if (!line.starts_with("L ")) continue;
      const std::vector<std::string> words = absl::StrSplit(line, ' ');  // L TARGET NAME
      if (words.size() == 3) links.emplace(words[2], words[1]);
    }
  }
  const auto link = links.find(name);
  return link == links.end() ? "" : link->second;
}

// Abseil remembers every name for ever, also one that it has not found. So it gets only the paths
// of files that exist.
bool LoadZone(const std::string& database, const std::string& name, absl::TimeZone& zone) {
  const std::string path = database + "/" + name;
  return IsFile(path) && absl::LoadTimeZone(path.starts_with('/') ? path : name, &zone);
}

}  // namespace

absl::StatusOr<absl::TimeZone> FindTimeZone(const std::string& name) {
  if (name == "UTC") return absl::UTCTimeZone();
  const std::string database = Database();
  absl::TimeZone zone;
  if (IsZoneName(name) &&
      (LoadZone(database, name, zone) || LoadZone(database, TargetOfLink(database, name), zone)))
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
