#include "dev_log.h"

#include <fcntl.h>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "dev_process.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

constexpr int kLogPipeBytes = 1 << 20;  // The most that Linux grants by default.
// `cat` needs longer only if nobody reads its output.
constexpr absl::Duration kLastLinesLimit = absl::Seconds(2);

}  // namespace

DevLog::DevLog() {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0)
    throw Failed(absl::StrCat("dev: cannot make a pipe: ", ErrnoText(errno)));
  const OwnFd input(ends[0]);
  pipe_.reset(ends[1]);
  ::fcntl(fd(), F_SETPIPE_SZ, kLogPipeBytes);
  auto copier = StartDevProcess({"cat"}, {.input = input.get()});
  if (!copier.ok()) throw Failed(absl::StrCat("dev: ", copier.status().message()));
  copier_ = *std::move(copier);
}

DevLog::~DevLog() {
  pipe_.reset();
  const absl::Time late = absl::Now() + kLastLinesLimit;
  while (!ended() && absl::Now() < late) absl::SleepFor(absl::Milliseconds(10));
}

}  // namespace troupe
