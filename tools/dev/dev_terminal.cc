#include "dev_terminal.h"

#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"

namespace troupe {
namespace {

// Too short for a person to notice, and long enough to cost no processor time.
constexpr absl::Duration kDevPause = absl::Milliseconds(100);

sigset_t StopSignals() {
  sigset_t signals;
  ::sigemptyset(&signals);
  ::sigaddset(&signals, SIGINT);
  ::sigaddset(&signals, SIGTERM);
  return signals;
}

}  // namespace

void SayAsDev(const std::string& text) {
  const bool bold = ::isatty(STDOUT_FILENO) == 1 && std::getenv("NO_COLOR") == nullptr;
  // One write, because the nodes write to the same stream.
  std::cout << absl::StrCat(bold ? "\x1b[1m" : "", "troupe dev: ", text, bold ? "\x1b[0m\n" : "\n")
            << std::flush;
}

void HoldStopSignals() {
  const sigset_t signals = StopSignals();
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

bool PauseUnlessStopped() {
  const sigset_t signals = StopSignals();
  const timespec pause = absl::ToTimespec(kDevPause);
  return ::sigtimedwait(&signals, nullptr, &pause) < 0;
}

}  // namespace troupe
