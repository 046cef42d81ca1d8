#include <fcntl.h>
#include <sys/random.h>
#include <unistd.h>

#include <array>
#include <cinttypes>
#include <cstdio>
#include <utility>

#include "kj/debug.h"
#include "troupe/runtime/os/crash_handler.h"
#include "troupe/runtime/os/posix.h"
#include "troupe/runtime/os/uv_host.h"
#include "troupe/runtime/user_threads.h"

namespace troupe {

namespace {

Id128 SystemRandomId() {
  Id128 id;
  ssize_t n = Retrying([&] { return ::getrandom(&id, sizeof id, 0); });
  KJ_REQUIRE(n == static_cast<ssize_t>(sizeof id), "getrandom gave too little", n);
  return id;
}

}  // namespace

UvHost::UvHost(LogSink& sink, std::string node, WorkPool& pool, Security& security)
    : log_(sink, std::move(node)),
      pool_(pool),
      security_(security),
      random_(SystemRandomId().lo),
      inbox_(kInboxBound) {}

void UvHost::Enter() {
  BeginUserThread();
  ShowRunsToCrashHandler(recent_runs());
  loop_ = std::make_unique<Loop>(inbox_, security_);
  schedstat_ = OwnFd(::open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC));
}

void UvHost::Leave() {
  inbox_.Close();
  loop_ = nullptr;
  HideRunsFromCrashHandler(recent_runs());
}

LoopSample UvHost::Sample() const {
  return {loop_->port.pauses(), loop_->running.Peek(), thread_time().waited};
}

// The schedstat file has three numbers: how many nanoseconds the thread ran, how many nanoseconds
// it waited for a processor, and how often it ran.
ThreadTime UvHost::thread_time() const {
  std::array<char, 96> text{};
  const ssize_t n =
      Retrying([&] { return ::pread(schedstat_.get(), text.data(), text.size() - 1, 0); });
  int64_t ran = 0, waited = 0;
  if (n <= 0 || std::sscanf(text.data(), "%" SCNd64 " %" SCNd64, &ran, &waited) != 2)
    ran = waited = 0;
  const int64_t awake = loop_ == nullptr ? 0 : loop_->port.Awake() / kj::NANOSECONDS;
  return {absl::Nanoseconds(ran), absl::Nanoseconds(waited), absl::Nanoseconds(awake)};
}

Id128 UvHost::RandomId() { return SystemRandomId(); }

}  // namespace troupe
