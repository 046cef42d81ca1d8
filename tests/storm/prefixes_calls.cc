// Scripts of faults (prefixes.h) that test the rules about calls and their answers.
#include <algorithm>

#include "troupe/storm/prefix_scripts.h"

namespace troupe::sim {
// All clients call all ledger actors at once. Then a fault strikes a primary that got such calls.
void Rush(Stage& s) {
  for (int i = 0; i < 3 && !s.over(); ++i) {
    s.ledgers.Everyone();
    s.Run(absl::Milliseconds(4));
    const std::string primary = s.AnyPrimary();
    if (primary.empty()) continue;
    switch (s.random.Below(3)) {
      case 0:
        s.Kill(primary, s.AnyDisk());
        break;
      case 1:
        for (const auto& client : s.clients) s.cluster.world().ResetConnections(client, primary);
        for (const auto& other : s.Others(primary)) {
          s.cluster.world().ResetConnections(other, primary);
        }
        break;
      case 2:
        for (const auto& client : s.clients) s.cluster.world().PartitionOneWay(primary, client);
        s.Run(absl::Milliseconds(50));
        s.Kill(primary, s.AnyDisk());
        break;
    }
    s.ledgers.Everyone();
    s.Run(absl::Milliseconds(1500));
    s.HealAll();
    s.Run(absl::Milliseconds(500));
  }
}

// A primary runs calls but cannot answer them: either the followers do not get the changes, or the
// clients do not get the answers. So the clients send the calls again. Then the primary is killed.
void Repeats(Stage& s) {
  auto& world = s.cluster.world();
  for (int i = 0; i < 3 && !s.over(); ++i) {
    const std::string primary = s.AnyPrimary();
    if (primary.empty()) return;
    const bool mute = s.random.Chance(0.5);
    for (const auto& other : s.Others(primary)) {
      if (!mute && s.random.Chance(0.8)) world.PartitionOneWay(primary, other);
    }
    if (mute) {
      for (const auto& client : s.clients) world.PartitionOneWay(primary, client);
    }
    s.ledgers.Everyone();
    s.ledgers.Relays(6);
    s.Run(absl::Milliseconds(80));
    for (int again = 0; again < 3; ++again) {
      for (const auto& client : s.clients) world.ResetConnections(client, primary);
      s.Run(absl::Milliseconds(60));
    }
    s.cluster.Heal();
    s.Run(absl::Milliseconds(s.random.Chance(0.5) ? 5 : 300));
    if (s.random.Chance(0.7)) s.Kill(primary, s.AnyDisk());
    s.Run(absl::Seconds(1));
    s.HealAll();
    s.Run(absl::Seconds(1));
  }
}

// Ledger actors call each other while the node of a caller or of a callee dies, is paused or is cut
// off.
void Relays(Stage& s) {
  auto& world = s.cluster.world();
  for (int i = 0; i < 4 && !s.over(); ++i) {
    s.ledgers.Relays(24);
    s.Run(absl::Milliseconds(12));
    const std::string one = s.AnyPrimary();
    if (one.empty()) return;
    switch (s.random.Below(4)) {
      case 0:
        s.Kill(one, s.AnyDisk());
        break;
      case 1:
        for (const auto& other : s.Others(one)) world.PartitionOneWay(one, other);
        s.Run(absl::Milliseconds(30));
        s.Kill(one, s.AnyDisk());
        break;
      case 2:
        s.CutOff(one, {s.AnyClient()});
        break;
      case 3:
        s.cluster.Pause(one);
        break;
    }
    s.ledgers.Relays(6);
    s.Run(absl::Seconds(3));
    s.HealAll();
    s.Run(absl::Milliseconds(800));
  }
}

// Old calls reach a primary late. Meanwhile, the clients have sent the same calls to the next
// primary and got answers. The first primary may even be primary again when the old calls arrive.
void LateFrames(Stage& s) {
  auto& world = s.cluster.world();
  for (int i = 0; i < 2 && !s.over(); ++i) {
    const std::string ledger = s.AnyLedger();
    const std::string primary = s.LeaderOf(ledger);
    if (primary.empty()) return;
    for (const auto& client : s.clients) world.PartitionOneWay(client, primary);
    s.ledgers.Everyone();
    s.Run(absl::Milliseconds(50));
    s.StrikeOut(primary, {});
    if (!s.Until([&] { return s.AnotherLeads(ledger, primary); }, kDetection)) return;
    s.ledgers.Everyone();
    s.Run(absl::Milliseconds(500));
    for (const auto& node : s.Others(primary)) world.Heal(primary, node);
    if (s.random.Chance(0.7)) {
      s.Until([&] { return s.LeaderOf(ledger) == primary; }, kDetection);
      s.ledgers.Everyone();
      s.Run(absl::Milliseconds(200));
    }
    s.cluster.Heal();
    s.Run(absl::Seconds(2));
  }
}

}  // namespace troupe::sim
