// Progress: shows on the standard error what a long command is doing.
//
//   [0:00] copying actors
//   [0:05] copying actors: 61 of 256 shards, 238104 actors, 190.4 MB
//
// It writes a line when a step begins, and every few seconds while it lasts. The lines come from a
// thread of their own, so a step that hangs shows as figures that stand still. They are whole
// lines, which also suit the log of a scheduled job. Thread-safe.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>

namespace troupe {

class Progress {
 public:
  enum class Style : uint8_t {
    kLines,
    // For a command whose result is what counts: one line with a bar, which vanishes at the end. It
    // appears only on a terminal, and not for a short step.
    kBar,
  };
  explicit Progress(Style style = Style::kLines);
  ~Progress();

  void Begin(std::string step, std::string figures = "");
  void Set(std::string figures, size_t done = 0, size_t all = 0);  // The numbers are for the bar.
  void End();  // Nothing is shown until the next step begins.

 private:
  // The caller holds the lock.
  void Print();
  void EraseBar();

  const Style style_;
  const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
  std::mutex mutex_;
  std::condition_variable ending_;
  bool ended_ = false;
  std::string step_, figures_;
  size_t done_ = 0, all_ = 0;
  bool shows_bar_ = false;
  std::thread thread_;  // Must stay last: it uses the other members.
};

std::string Megabytes(uint64_t bytes);  // Such as "1.5 MB".

}  // namespace troupe
