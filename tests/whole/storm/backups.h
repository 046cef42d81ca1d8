// Backups: an operator who makes backups during a storm. Afterwards, some are restored into other
// clusters, also under faults. There the traders (traders.h) must finish all that they had under
// way, exactly once (docs/protocol.md P6.23, P6.33).
#pragma once

#include "traders.h"
#include "traders/trade.h"
#include "troupe/ops/backup/stored_backup.h"

namespace troupe::sim {

// Leaves out the traders that do not answer in time.
kj::Promise<void> ReadBooks(Client& client, absl::Duration limit, TraderBooks& out);

// Keeps those backups, or points of an archive, in which most is under way.
class BackupsToRestore {
 public:
  explicit BackupsToRestore(size_t count) : count_(count) {}

  // `before` is what the traders had answered before the backup began. `backup` must own its pages.
  // Returns why it is malformed, or an empty string.
  std::string Offer(TraderBooks before, StoredBackup backup);
  Workload::Sequel Restore(std::string checker, const WorkloadPlan& plan, Random random) const;

  struct Kept {
    TraderBooks before;
    StoredBackup backup;
    size_t letters = 0;
  };

 private:
  size_t count_;
  std::vector<Kept> kept_;
};

Workload::Maker MakeBackups(const WorkloadPlan& plan);

}  // namespace troupe::sim
