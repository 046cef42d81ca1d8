// PeerMeter: counts the operations of a peer program (peer_programs.h), and ends the program when
// its time is up. For one thread at a time.
#pragma once

#include <unistd.h>

#include <cstdint>
#include <cstdio>

#include "stopwatch.h"

// The calls to a server of CAF or gRPC: their size, and how many are open at a time.
inline constexpr size_t kPeerCallBytes = 16;
inline constexpr int kPeerOpenCalls = 256;

[[noreturn]] inline void FailPeer(const char* why) {
  std::fprintf(stderr, "peer: %s\n", why);
  _exit(1);
}

inline void PrintNumber(double number) {
  std::printf("%g\n", number);
  std::fflush(stdout);
}

class PeerMeter {
 public:
  explicit PeerMeter(double seconds) : seconds_(seconds) {}

  // Counts one finished operation.
  void Count() {
    if (++count_ % kCountsPerLook != 0) return;
    const double seconds = watch_.seconds();
    if (!warm_ && seconds >= kWarmUpSeconds) {
      warm_ = true;
      count_ = 0;
      watch_ = {};
    } else if (warm_ && seconds >= seconds_) {
      PrintNumber(seconds * 1e6 / static_cast<double>(count_));
      _exit(0);
    }
  }

 private:
  static constexpr double kWarmUpSeconds = 0.05;
  // The meter seldom reads the clock, so that this does not slow down fast operations.
  static constexpr uint64_t kCountsPerLook = 64;

  const double seconds_;
  Stopwatch watch_;
  uint64_t count_ = 0;
  bool warm_ = false;
};
