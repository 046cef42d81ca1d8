// Scripts of faults (prefixes.h) that test how replicas of shards get changes, fall behind and
// catch up.
#include <algorithm>

#include "troupe/storm/prefix_scripts.h"

namespace troupe::sim {

// All nodes except a primary restart with empty replicas. That primary alone has all state, and it
// is cut off before the others have caught up.
void LastReplica(Stage& s) {
  const std::string primary = s.AnyPrimary();
  if (primary.empty()) return;
  const auto others = s.Others(primary);
  const bool slow = s.random.Chance(0.5);
  for (const auto& other : others) {
    if (slow)
      s.cluster.world().SetLink(primary, other, {absl::Milliseconds(20), absl::Seconds(0.1)});
  }
  for (const auto& other : others) s.Kill(other, SimDiskAfter::kKeep);
  if (s.random.Chance(0.5)) s.Run(absl::Seconds(1));
  s.StartAll();
  const auto alone = [&] {
    auto map = s.cluster.NewestMap();
    return map && std::any_of(map->shards.begin(), map->shards.end(),
                              [](const ShardEntry& e) { return e.isr.size() == 1; });
  };
  s.Until(alone, kDetection);
  if (s.random.Chance(0.5)) s.Run(absl::Milliseconds(200));
  s.StrikeOut(primary, {s.AnyClient()});
  for (const auto& other : others) s.cluster.world().ClearLink(primary, other);
  s.Until([&] { return !s.Leads(primary); }, kDetection);
  s.Run(absl::Seconds(2));
}

// Connections break again and again in the middle of many writes, so that later messages arrive
// before a lost message is resent.
void TornStreams(Stage& s) {
  auto& world = s.cluster.world();
  const auto slow = absl::Milliseconds(2 + 30 * s.random.Unit());
  for (const auto& a : s.cluster.names()) {
    for (const auto& b : s.cluster.names()) {
      if (a < b) world.SetLink(a, b, {slow * 0.2, slow});
    }
  }
  for (int i = 0; i < 8 && !s.over(); ++i) {
    s.ledgers.Everyone();
    s.Run(slow * 2);
    const std::string primary = s.AnyPrimary();
    if (primary.empty()) continue;
    for (const auto& other : s.Others(primary)) {
      if (s.random.Chance(0.6)) world.ResetConnections(primary, other);
    }
    s.ledgers.Everyone();
    s.Run(absl::Milliseconds(200));
  }
  const std::string primary = s.AnyPrimary();
  if (!primary.empty() && s.random.Chance(0.5)) s.Kill(primary, s.AnyDisk());
  for (const auto& a : s.cluster.names()) {
    for (const auto& b : s.cluster.names()) {
      if (a < b) world.ClearLink(a, b);
    }
  }
  s.Run(absl::Seconds(1));
}

// A replica that was catching up (a learner) becomes an in-sync replica. Immediately after that,
// the nodes that already had all state are killed.
void LearnerNear(Stage& s) {
  const std::string victim = s.Anyone();
  s.Kill(victim, SimDiskAfter::kErase);
  if (s.cluster.has(victim)) return;
  if (s.random.Chance(0.7)) s.Run(absl::Seconds(2));
  s.cluster.Restart(victim);
  const auto joins = [&] { return s.IsInSync(victim); };
  const auto learns = [&] { return s.IsIn(victim, &ShardEntry::learners); };
  if (s.random.Chance(0.5)) {
    if (!s.Until(learns, kDetection)) return;
    const std::string primary = s.AnyPrimary();
    if (!primary.empty() && primary != victim && s.random.Chance(0.5)) {
      s.cluster.world().PartitionOneWay(primary, victim);
      s.Run(absl::Milliseconds(200));
      s.cluster.Heal();
    }
  }
  if (!s.Until(joins, kDetection)) return;
  s.Run(kMoment);
  for (int i = 0; i < 2; ++i) {
    for (const auto& other : s.Others(victim)) {
      if (s.random.Chance(0.6)) s.Kill(other, s.AnyDisk());
    }
    s.Run(absl::Seconds(2));
  }
}

// One follower receives nothing for a while, so the other follower gets ahead. Then the primary
// dies or is cut off.
void BatchesAhead(Stage& s) {
  const std::string primary = s.AnyPrimary();
  if (primary.empty()) return;
  auto others = s.Others(primary);
  s.cluster.world().PartitionOneWay(primary, others[0]);
  if (s.random.Chance(0.3)) s.cluster.world().PartitionOneWay(others[0], primary);
  s.Run(absl::Milliseconds(350));
  if (s.random.Chance(0.5)) {
    s.Kill(primary, s.AnyDisk());
  } else {
    s.CutOff(primary, {s.AnyClient()});
  }
  s.Run(kMoment);
  s.cluster.world().Heal(primary, others[0]);
  s.Until([&] { return !s.Leads(primary); }, kDetection);
  s.Run(absl::Milliseconds(300));
  if (s.random.Chance(0.5)) {
    const std::string second = s.AnyPrimary();
    s.cluster.Heal();
    s.StartAll();
    s.Run(absl::Seconds(1));
    if (!second.empty()) s.Kill(second, s.AnyDisk());
  }
  s.Run(absl::Seconds(1));
}

// In-sync sets shrink until only the primary is left, and grow again. In between, nodes die.
void Shrink(Stage& s) {
  const std::string primary = s.AnyPrimary();
  if (primary.empty()) return;
  auto others = s.Others(primary);
  for (const auto& other : others) {
    // `other` does not get the primary's changes, but still gets new cluster maps from the
    // remaining nodes.
    if (s.random.Chance(0.8)) s.cluster.world().PartitionOneWay(primary, other);
    if (s.random.Chance(0.3)) s.cluster.Pause(other);
  }
  const auto shrunk = [&] {
    auto map = s.cluster.NewestMap();
    return map && std::any_of(map->shards.begin(), map->shards.end(), [](const ShardEntry& e) {
             return e.isr.size() < 2 || !e.elr.empty();
           });
  };
  s.Until(shrunk, absl::Seconds(3));
  s.Run(kMoment);
  if (s.random.Chance(0.5)) s.Kill(primary, s.AnyDisk());
  if (s.random.Chance(0.5)) s.CutOff(primary, {s.AnyClient()});
  for (const auto& other : others) {
    if (s.cluster.paused(other)) s.cluster.Resume(other);
    if (s.random.Chance(0.7)) s.cluster.world().Heal(primary, other);
  }
  s.Run(absl::Seconds(2));
}

// Nodes restart before the others notice that they were gone. After the restart, their replicas in
// memory are empty.
void FastRestart(Stage& s) {
  for (int i = 0; i < 3; ++i) {
    const std::string victim = s.random.Chance(0.6) ? s.AnyPrimary() : s.Anyone();
    if (victim.empty() || !s.cluster.has(victim)) continue;
    s.Kill(victim, s.AnyDisk());
    s.Run(kMoment);
    s.StartAll();
    s.Run(absl::Milliseconds(900));
  }
}

}  // namespace troupe::sim
