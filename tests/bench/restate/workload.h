// Workload: decides which calls the load generator makes, and records their answers.
//
// The loop is closed: each caller begins its next call when the previous one has been answered.
// Not thread-safe. Times are seconds of CLOCK_MONOTONIC, which other processes can read, too.
#pragma once

#include <cstdio>
#include <deque>
#include <optional>
#include <random>
#include <string>

struct WorkloadOptions {
  int callers = 64;
  int keys = 2000;
  double seconds = 2;     // Random keys are called for this long.
  bool each_key = false;  // Calls each key once instead, however long that takes.
};

class Workload {
 public:
  // All fields are doubles, so that measure.py can read a list of calls as one array.
  struct Call {
    double key = 0;
    double began = 0;
    double ended = 0;
    double value = 0;    // The number in the answer.
    double retries = 0;  // Attempts that have failed.

    // Returns the key as eight digits. These are also valid base64, which etcd demands.
    std::string KeyText() const;
  };

  explicit Workload(const WorkloadOptions& options) : options_(options) {}

  static double Now();
  int callers() const { return options_.callers; }

  // Returns the next call, or nothing if the workload is over. The first call starts its time.
  std::optional<Call> Begin();
  void End(Call call, double value);
  // Writes the calls that have ended, as they lie in memory.
  void Write(std::FILE* file) const;

 private:
  const WorkloadOptions options_;
  std::mt19937 random_{std::random_device{}()};
  int begun_ = 0;
  double until_ = 0;
  std::deque<Call> ended_;  // A vector would pause the callers whenever it grows.
};
