#include "troupe/runtime/os/memory_guard.h"

#include <sys/resource.h>

#include <algorithm>
#include <fstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/os/crash_handler.h"
#include "troupe/runtime/os/process_limits.h"
#include "troupe/runtime/thread_name.h"
#include "troupe/runtime/user_threads.h"

namespace troupe {
namespace {

// The guard ends the process when it uses kFatalShare of its limit, and one run has taken at least
// kGuiltyShare. A node refuses all growth of its actors well below kFatalShare (P3.26), and the
// kernel needs the rest for itself.
constexpr double kFatalShare = 0.95;
constexpr double kGuiltyShare = 0.04;
constexpr int kLooksMissedMax = 3;  // A loop over co_await leaves its code in each round.
constexpr double kFastestBytesPerSecond = 8e9;  // One thread touches new pages no faster.

int64_t PageFaultsOfProcess() {
  rusage usage = {};
  ::getrusage(RUSAGE_SELF, &usage);
  return usage.ru_minflt;
}

// The count is the eighth field after the thread's name, which is in parentheses: see proc(5).
int64_t PageFaultsOf(int thread) {
  std::ifstream in(absl::StrCat("/proc/self/task/", thread, "/stat"));
  std::string field;
  std::getline(in, field, ')');
  for (int i = 0; i < 7; ++i) in >> field;
  int64_t faults = 0;
  in >> faults;
  return faults;
}

}  // namespace

MemoryGuard::MemoryGuard(int statm, uint64_t limit_bytes)
    : statm_(statm), limit_bytes_(limit_bytes), thread_([this] { Watch(); }) {}

MemoryGuard::~MemoryGuard() {
  stop_.Notify();
  thread_.join();
}

void MemoryGuard::Watch() {
  SetThreadName("memory-guard");
  double used = PrivateMemory(statm_);
  int64_t faults = PageFaultsOfProcess();
  const auto pause = [&] {
    const double seconds = (kFatalShare * limit_bytes_ - used) / kFastestBytesPerSecond;
    return absl::Seconds(std::clamp(seconds, 0.001, 1.0));
  };
  while (!stop_.WaitForNotificationWithTimeout(pause())) {
    const double used_before = std::exchange(used, PrivateMemory(statm_));
    const int64_t faults_before = std::exchange(faults, PageFaultsOfProcess());
    Look(used, used - used_before, faults - faults_before);
  }
}

// The kernel does not say which thread has taken memory, but it counts the page faults by which
// each has got new pages. So each thread is charged with the growth in proportion to its page
// faults.
void MemoryGuard::Look(double used_bytes, double growth_bytes, int64_t new_page_faults) {
  std::erase_if(suspects_,
                [](auto& entry) { return entry.second.looks_since_seen > kLooksMissedMax; });
  for (auto& [thread, suspect] : suspects_) ++suspect.looks_since_seen;
  for (BusyThread& thread : ThreadsInUserCode()) {
    Suspect& suspect = suspects_[thread.id];
    const int64_t faults = PageFaultsOf(thread.id);
    if (!suspect.code || !suspect.code.IsSameRun(thread.code)) {
      suspect = {std::move(thread.code), faults};
      continue;
    }
    suspect.looks_since_seen = 0;
    const double own = faults - std::exchange(suspect.page_faults, faults);
    const double share = growth_bytes < 0 ? 1 : std::clamp(own / (new_page_faults + 1), 0.0, 1.0);
    suspect.taken_bytes = std::max(0.0, suspect.taken_bytes + share * growth_bytes);
    const double limit = limit_bytes_;
    if (used_bytes >= kFatalShare * limit && suspect.taken_bytes >= kGuiltyShare * limit) {
      CrashThread(thread.id, suspect.code, "out of memory");
    }
  }
}

}  // namespace troupe
