// The workloads of a real run. The nodes and the clients both derive them from the seed.
#pragma once

#include "troupe/storm/cells.h"
#include "troupe/storm/crowd.h"
#include "troupe/storm/ledger.h"
#include "troupe/storm/races.h"

namespace troupe::chaos {

inline constexpr char kSeedVariable[] = "CHAOS_SEED";  // In the environment of each node.
// The crowd is small, because one thread carries all frames of the network (tap_switch.h).
inline constexpr sim::CrowdOptions kCrowd{
    .players = 200, .clients = 1, .callers = 2, .pause = absl::Milliseconds(60)};

// Hosts the actors of all workloads, and returns the workloads of the modules.
inline auto HostWorkloads(Registry& registry, uint64_t seed, double slowness = 1) {
  sim::Cells::Register(registry);
  sim::Races::Register(registry);
  sim::Ledgers::Register(registry);
  sim::Crowd::Register(registry, kCrowd);
  return sim::HostWorkloadsOfModules({.seed = seed,
                                      .choice = sim::WorkloadChoice::kAll,
                                      .one_process = false,
                                      .slowness = slowness},
                                     registry);
}

}  // namespace troupe::chaos
