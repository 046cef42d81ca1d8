// What the two parts of the benchmark `growth` share: how they make calls and measure their cost.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "bench_cluster.h"
#include "server_process.h"
#include "troupe/actors/client_access.h"
#include "troupe/runtime/task.h"

// The target: the cost in the largest step is at most this many times the least cost.
inline constexpr double kSlopeMax = 2;
inline constexpr size_t kOpenCalls = 64;

using ItemWork = std::function<troupe::Task<void>(uint64_t item)>;

// Runs `work` for one item after the other. Several such loops may share the counter `left`.
inline troupe::Task<void> WorkWhileLeft(uint64_t& left, const ItemWork& work) {
  while (left > 0) co_await work(--left);
}

// Returns the CPU time that the nodes and the client have used so far. CPU time measures the cost
// better than elapsed time, which also includes waits for other programs and for round trips.
inline double UsedSeconds(BenchCluster& cluster) {
  // The kernel updates a thread's processor time when the thread sleeps, so let all threads sleep.
  troupe::ClientAccess(cluster.client())
      .timer()
      .afterDelay(2 * kj::MILLISECONDS)
      .wait(cluster.scope());
  double seconds = ProcessorSeconds(0);
  for (const auto& node : cluster.nodes()) seconds += ProcessorSeconds(node.pid);
  return seconds;
}
