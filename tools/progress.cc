#include "progress.h"

#include <unistd.h>

#include <iostream>
#include <utility>

#include "absl/strings/str_format.h"

namespace troupe {

Progress::Progress()
    : thread_([this] {
        // Somebody watches a terminal, but a log should stay short.
        const std::chrono::seconds pause(::isatty(STDERR_FILENO) == 1 ? 1 : 5);
        std::unique_lock lock(mutex_);
        while (!ending_.wait_for(lock, pause, [this] { return ended_; })) Print();
      }) {}

Progress::~Progress() {
  {
    const std::lock_guard lock(mutex_);
    ended_ = true;
  }
  ending_.notify_one();
  thread_.join();
}

void Progress::Begin(std::string step, std::string figures) {
  const std::lock_guard lock(mutex_);
  step_ = std::move(step);
  figures_ = std::move(figures);
  Print();
}

void Progress::Set(std::string figures) {
  const std::lock_guard lock(mutex_);
  figures_ = std::move(figures);
}

void Progress::End() { Begin(""); }

void Progress::Print() const {
  if (step_.empty()) return;
  const auto seconds = (std::chrono::steady_clock::now() - began_) / std::chrono::seconds(1);
  std::cerr << absl::StrFormat("[%d:%02d] %s%s%s\n", seconds / 60, seconds % 60, step_,
                               figures_.empty() ? "" : ": ", figures_);
}

std::string Megabytes(uint64_t bytes) {
  return absl::StrFormat("%.1f MB", static_cast<double>(bytes) / 1e6);
}

}  // namespace troupe
