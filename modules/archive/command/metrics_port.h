// MetricsPort: serves /metrics for a program that is no node, such as the archiver.
//
// It has a thread of its own, so it also answers while the program is stuck.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <thread>

#include "absl/time/time.h"
#include "kj/io.h"
#include "troupe/metrics/metrics_text.h"
#include "troupe/runtime/flags.h"

namespace troupe {

class MetricsPort {
 public:
  static void AddFlag(Flags& flags, std::string& address);
  // `write` runs on that thread. Does nothing if `address` is empty. Throws FAILED if it cannot
  // listen there.
  MetricsPort(const std::string& address, std::function<void(MetricsText&)> write);
  ~MetricsPort() noexcept;

 private:
  kj::AutoCloseFd stop_;  // Closing it ends the thread.
  std::thread thread_;
};

// The metric that the archiver and each reader that follows an archive have (A11).
void AddNewestPoint(MetricsText& text, std::optional<absl::Time> at);

}  // namespace troupe
