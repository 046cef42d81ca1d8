// FindTimeZone(): loads a time zone from this machine's copy of the IANA database, which is in the
// directory that TZDIR names, or else in share/zoneinfo of the program's installation, as with
// conda, or in /usr/share/zoneinfo.
//
// Thread-safe. A process reads the file of each zone only once.
#pragma once

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

inline constexpr size_t kTimeZoneBytesMax = 64;  // Twice the longest name in the database.

// `name` is one such as "Europe/Berlin". "UTC" needs no database. An old name, such as
// "Asia/Calcutta", needs no file of its own.
// Errors: NotFound, which tells
// whether the name is wrong or the database is missing.
absl::StatusOr<absl::TimeZone> FindTimeZone(const std::string& name);

}  // namespace troupe
