#include "actor_pair.h"

#include <string>

#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"

ActorPair::ActorPair(BenchCluster& cluster, Distance distance)
    : cluster_(cluster), bell_(cluster.client().Observe<BellObserver>()) {
  const std::string here = cluster.NewAffinity();
  const auto shard_of = [&](const std::string& key) {
    return troupe::ShardOf({0, key}, *troupe::ClientAccess(cluster.client()).map());
  };
  std::string there = here;
  while (distance != Distance::kSameShard && shard_of(there) == shard_of(here)) {
    there = cluster.NewAffinity();
  }
  driver_ = cluster.client().Get<Driver>(here, {.deadline = troupe::kDeadlineMax});
  target_ = cluster.client().Get<Target>(there, {.deadline = troupe::kDeadlineMax});
  Looks(1).Wait(cluster.scope());  // Activates both actors.
}

troupe::Task<void> ActorPair::Looks(uint64_t count) { return driver_.Looks(target_, count); }

troupe::Task<void> ActorPair::Adds(uint64_t count, uint64_t width) {
  return driver_.Adds(target_, count, width);
}

troupe::Task<void> ActorPair::Tells(uint64_t count) {
  auto rung =
      troupe::ClientAccess(cluster_.client()).timer().timeoutAfter(1 * kj::MINUTES, bell_->Next());
  co_await driver_.Tells(target_, count, bell_.ref());
  co_await rung;
}
