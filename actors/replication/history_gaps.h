// HistoryGaps: the batches that a durable shard's history has passed over (docs/protocol.md P3.34).
//
// A new primary goes on from its own position. If the shard lacks a replica at that time, the
// primary notes that no batch between this position and its epoch is part of the history. A replica
// that returns with an acknowledged batch from such a gap has another history.
//
// Pure. The gaps are stored in one of the shard's own rows, so all replicas have them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/replica_message.h"

namespace troupe {

struct HistoryGap {
  Version after;    // The last batch before the gap.
  Epoch until = 0;  // The epoch in which the history goes on.

  bool Has(Version batch) const { return batch > after && batch.epoch < until; }
  // Returns true if a replica with these entries has changed anything within the gap.
  bool HasChangeOf(const std::vector<Report::Entry>& entries) const;
};

class HistoryGaps {
 public:
  static ActorId RowOfGaps();

  explicit HistoryGaps(const ActorStore& store);

  // Forgets the oldest gap if there are too many. Ignores a gap that `troupe recover --node` has
  // made, because the operator has given up all that the other nodes have.
  void Add(const HistoryGap& gap);
  std::optional<HistoryGap> Find(Version batch) const;
  std::string Encode() const;

 private:
  std::vector<HistoryGap> gaps_;  // The oldest first.
};

}  // namespace troupe
