// Trouble: says on the standard error what keeps going wrong, without flooding it. Chore: repeats
// blocking work on a thread of its own.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <string>
#include <thread>

#include "absl/time/time.h"

namespace troupe {

// For one thread.
class Trouble {
 public:
  // It says nothing of a trouble that ends within `patience`, and repeats itself each minute.
  Trouble(std::string what, absl::Duration patience)
      : what_(std::move(what)), patience_(patience) {}

  void Note(const std::string& why);
  void End();

 private:
  const std::string what_;
  const absl::Duration patience_;
  absl::Time since_ = absl::InfiniteFuture();
  absl::Time said_ = absl::InfinitePast();
};

class Chore {
 public:
  // `work` runs at once, then after each `pause` or Wake(). If it throws, `what` is reported with
  // the error.
  Chore(std::string what, absl::Duration pause, std::function<void()> work);
  ~Chore();  // Waits until the work has returned.

  void Wake();

 private:
  void Run(Trouble trouble, absl::Duration pause, const std::function<void()>& work);

  std::mutex mutex_;
  std::condition_variable changed_;
  bool is_woken_ = false;
  bool has_ended_ = false;
  std::thread thread_;  // Must stay last: it uses the other members.
};

}  // namespace troupe
