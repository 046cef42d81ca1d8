#include "progress.h"

#include <unistd.h>

#include <iostream>
#include <utility>

#include "absl/strings/str_format.h"

namespace troupe {

Progress::Progress(Style style)
    : style_(style), thread_([this] {
        // Somebody watches a terminal, but a log should stay short.
        const bool is_watched = ::isatty(STDERR_FILENO) == 1;
        if (style_ == Style::kBar && !is_watched) return;
        const std::chrono::milliseconds pause(style_ == Style::kBar ? 200
                                              : is_watched          ? 1000
                                                                    : 5000);
        std::unique_lock lock(mutex_);
        while (!ending_.wait_for(lock, pause, [this] { return ended_; })) Print();
      }) {}

Progress::~Progress() {
  {
    const std::lock_guard lock(mutex_);
    ended_ = true;
    EraseBar();
  }
  ending_.notify_one();
  thread_.join();
}

void Progress::Begin(std::string step, std::string figures) {
  const std::lock_guard lock(mutex_);
  step_ = std::move(step);
  figures_ = std::move(figures);
  done_ = all_ = 0;
  style_ == Style::kBar ? EraseBar() : Print();
}

void Progress::Set(std::string figures, size_t done, size_t all) {
  const std::lock_guard lock(mutex_);
  figures_ = std::move(figures);
  done_ = done;
  all_ = all;
}

void Progress::End() { Begin(""); }

void Progress::Print() {
  if (step_.empty()) return;
  const auto seconds = (std::chrono::steady_clock::now() - began_) / std::chrono::seconds(1);
  const std::string text = step_ + (figures_.empty() ? "" : ": ") + figures_;
  if (style_ == Style::kLines) {
    std::cerr << absl::StrFormat("[%d:%02d] %s\n", seconds / 60, seconds % 60, text);
    return;
  }
  // The terminal is told not to wrap the line, of which it could otherwise erase only the end.
  constexpr size_t kWidth = 20;
  const std::string bar(all_ == 0 ? 0 : kWidth * done_ / all_, '#');
  std::cerr << absl::StrFormat("\r\x1b[?7l[%-*s] %s\x1b[K\x1b[?7h", kWidth, bar, text);
  shows_bar_ = true;
}

void Progress::EraseBar() {
  if (std::exchange(shows_bar_, false)) std::cerr << "\r\x1b[K";
}

std::string Megabytes(uint64_t bytes) {
  return absl::StrFormat("%.1f MB", static_cast<double>(bytes) / 1e6);
}

}  // namespace troupe
