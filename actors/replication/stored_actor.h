// StoredActor: all data that a copy of a shard has of one actor. PackedActor: the same data in a
// third of the memory, for an actor that nobody uses at present.
//
// Plain values. The bytes of a PackedActor never leave the process, so their format may change at
// any time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/replication/replica_message.h"

namespace troupe {

struct StoredActor {
  Version version;
  bool tombstone = false;
  std::shared_ptr<const std::string> state;  // Never null.
  RecordTable records;
  uint64_t turn = 0;
  uint64_t oldest_repeatable = 0;
  bool resume = false;
  bool called = false;
  Duties duties;
};

// An actor with more bytes of state and call records is not packed. Packing would save little of
// its memory, and would have to copy much.
inline constexpr size_t kPackedBytesMax = 1024;

class PackedActor {
 public:
  // Returns the actor in compact form, or null if it is too large. Also returns null for actors
  // that the shard finds by scanning its store, because these scans skip packed actors: actors that
  // must run or be resumed, and empty actors that may be
  // deleted.
  static std::unique_ptr<PackedActor> Pack(const StoredActor& actor);
  StoredActor Unpack() const;

  Version version() const { return version_; }
  const SharedAgenda& agenda() const { return agenda_; }
  // Returns the earliest time at which one of the actor's call records may expire
  // (RecordTable::Age()).
  absl::Time next_aging() const { return next_aging_; }

 private:
  Version version_;
  absl::Time next_aging_;
  SharedAgenda agenda_;
  std::unique_ptr<char[]> bytes_;  // All other members of the StoredActor.
};

}  // namespace troupe
