// Workload: decides which calls the load generator makes, and records their answers.
//
// The loop is closed: each caller begins its next call when the previous one has been answered.
// Not thread-safe. Times are seconds of CLOCK_MONOTONIC, which other processes can read, too.
#pragma once

#include <cstdint>
#include <cstdio>
#include <deque>
#include <optional>
#include <random>
#include <string>

struct WorkloadOptions {
  int callers = 64;
  int keys = 2000;
  int picks = 2000;       // How many things a call can pick from, such as the entries of a map.
  double seconds = 2;     // Random keys are called for this long.
  bool each_key = false;  // Calls each key once instead, however long that takes.
};

// Returns the number as eight digits. These are also valid base64, which etcd demands.
std::string KeyText(int number);

class Workload {
 public:
  // All fields are doubles, so that restate.py can read a list of calls as one array.
  struct Call {
    double key = 0;
    double began = 0;
    double ended = 0;
    double value = 0;    // The number in the answer.
    double retries = 0;  // Attempts that have failed.
  };

  explicit Workload(const WorkloadOptions& options);

  static double Now();
  const WorkloadOptions& options() const { return options_; }

  // Returns the next call, or nothing if the workload is over. The first call starts its time.
  std::optional<Call> Begin();
  void End(Call call, double value);
  // Forgets all calls, and begins again.
  void Restart(double seconds);

  int Pick() { return Below(options_.picks); }
  // Returns 16 digits. The ids rise, also from one process to the next.
  std::string NewId() { return std::to_string(++id_); }

  // Writes the calls that have ended, as they lie in memory.
  void Write(std::FILE* file) const;
  // Returns "CALLS SECONDS P50 P99 SUM": the latencies are in seconds, and SUM adds up the values.
  std::string Summary() const;

 private:
  int Below(int limit) { return std::uniform_int_distribution(0, limit - 1)(random_); }

  WorkloadOptions options_;
  std::mt19937 random_{std::random_device{}()};
  int64_t id_;
  int begun_ = 0;
  double began_ = 0;
  std::deque<Call> ended_;  // A vector would pause the callers whenever it grows.
};
