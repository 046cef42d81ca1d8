#include "troupe/runtime/os/kill_record.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>

namespace troupe {
namespace {

constexpr uint64_t kMarkOfRunning = 0x31676e696e6e7572;  // "running1"
constexpr absl::Duration kKillCounts = absl::Hours(1);

}  // namespace

KillRecord::KillRecord(const std::string& path, LastEnd last_end, absl::Time now)
    : file_(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)) {
  if (::pread(file_.get(), &contents_, sizeof contents_, 0) != sizeof contents_) contents_ = {};
  if (contents_.mark == kMarkOfRunning && last_end != LastEnd::kCrash) {
    std::shift_right(contents_.kills.begin(), contents_.kills.end(), 1);
    contents_.kills.front() = absl::ToUnixSeconds(now);
  }
  contents_.mark = kMarkOfRunning;
  Write();
}

KillRecord::~KillRecord() {
  contents_.mark = 0;
  Write();
}

uint32_t KillRecord::CountRecent(absl::Time now) const {
  return static_cast<uint32_t>(std::ranges::count_if(contents_.kills, [now](int64_t seconds) {
    // The clock may have been set back a little since.
    return seconds != 0 && absl::AbsDuration(now - absl::FromUnixSeconds(seconds)) < kKillCounts;
  }));
}

void KillRecord::Write() const {
  [[maybe_unused]] const ssize_t written = ::pwrite(file_.get(), &contents_, sizeof contents_, 0);
}

}  // namespace troupe
