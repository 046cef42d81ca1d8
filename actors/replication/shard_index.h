// ShardIndex: the rows that tell the primary of a durable shard when its actors want to wake, and
// how many actors it has, so that it need not read the actors themselves (docs/protocol.md P6.34).
//
// Does no I/O and reads no clock.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "troupe/actors/replication/actor_source.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/state/actor_books.h"

namespace troupe {

class Registry;

struct ShardSummary {
  uint64_t actors = 0;
  int64_t reckoned_ms = 0;  // The latest WakeTime::reckoned that any actor has had.

  static ShardSummary Of(const ActorStore& store);
  friend bool operator==(const ShardSummary&, const ShardSummary&) = default;
};

// Counts the actors of a replica, including those that are only on disk.
size_t CountActors(const ActorStore& store);

class ShardIndex {
 public:
  explicit ShardIndex(const Registry& registry);

  // The index has a row for each wake time. These two make its id, and read its value.
  static ActorId RowOf(const ActorId& actor, absl::Time wake);
  static WakeTime WakeOf(const StoredActor& row);
  // Returns the ids of the rows that are read and evicted together with an actor that has these
  // books: its own rows, except the cold ones, and its rows in the index.
  std::vector<IdRange> RangesOf(const ActorId& actor, std::string_view books) const;

  // Passes the changes of `source` on to `take`, together with those of the index.
  void Add(const ActorStore& store, absl::FunctionRef<void(ActorSource::Take)> source,
           ActorSource::Take take) const;

 private:
  using IndexRows = absl::InlinedVector<ActorId, 2>;
  IndexRows RowsOf(const ActorId& actor, const BooksSummary& books) const;

  TableSet listed_ = 0;
};

}  // namespace troupe
