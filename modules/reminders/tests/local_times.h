// Helpers for the tests of calendars.
#pragma once

#include <gtest/gtest.h>

#include <cstdlib>
#include <string>

#include "absl/time/time.h"

namespace troupe {

// Reads "2027-01-05 09:00+01:00" or "2027-01-05 08:00Z".
inline absl::Time LocalTimeOf(const std::string& text) {
  absl::Time time;
  EXPECT_TRUE(absl::ParseTime("%Y-%m-%d %H:%M%Ez", text, &time, nullptr)) << text;
  return time;
}

// While one exists, the process finds no time zones.
class WithoutZoneDatabase {
 public:
  WithoutZoneDatabase() {
    if (const char* chosen = std::getenv("TZDIR")) before_ = chosen;
    ::setenv("TZDIR", "/nonexistent", 1);
  }
  ~WithoutZoneDatabase() { ::setenv("TZDIR", before_.c_str(), 1); }

 private:
  std::string before_;
};

}  // namespace troupe
