// ActorPair: a new Driver and a new Target (inside.capnp), and the ways in which the benchmarks
// make them call each other.
//
// Each of Looks(), Adds() and Tells() is one turn of the driver. The returned task ends when the
// client knows that all calls have run and their changes are replicated.
#pragma once

#include <cstdint>

#include "bell.h"
#include "bench_cluster.h"
#include "inside.troupe.h"

// Where the target is. The driver is always on the first node.
enum class Distance { kSameShard, kOtherShard };

class ActorPair {
 public:
  ActorPair(BenchCluster& cluster, Distance distance);

  troupe::Task<void> Looks(uint64_t count);
  troupe::Task<void> Adds(uint64_t count, uint64_t width = 1);
  troupe::Task<void> Tells(uint64_t count);

  Driver::Ref& driver() { return driver_; }
  Target::Ref& target() { return target_; }

 private:
  BenchCluster& cluster_;
  troupe::Observer<BellObserver> bell_;
  Driver::Ref driver_;
  Target::Ref target_;
};
