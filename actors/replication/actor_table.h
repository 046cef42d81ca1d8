// ActorTable: the actors of an ActorStore by their ids. Packs the actors that nobody has used for
// some seconds (stored_actor.h), and unpacks an actor when it is used again.
//
// Does no I/O and reads no clock. Not thread-safe. The table looks at its unpacked actors in
// rounds, and packs each actor that was not used since the previous round. So a use only sets a
// flag. Source: the "second chance" algorithm for pages; Corbató, "A Paging Experiment with the
// Multics System", 1968.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "troupe/actors/replication/stored_actor.h"

namespace troupe {

// The pause between two passes over the table that pack idle actors into a compact form. It is long
// enough that packing costs next to nothing for an actor that is used regularly.
inline constexpr absl::Duration kPackingPause = absl::Seconds(5);
inline constexpr absl::Duration kShortPackingPause = absl::Milliseconds(100);  // With full memory.

class ActorTable {
 public:
  // Exactly one of the two pointers is set.
  struct Entry {
    std::unique_ptr<StoredActor> whole;
    std::unique_ptr<PackedActor> packed;
    bool used = false;    // Use() has returned the actor since the last round.
    bool listed = false;  // This round or the next one will look at the actor.

    Version version() const { return whole ? whole->version : packed->version(); }
    bool tombstone() const { return whole && whole->tombstone; }
  };
  using Entries = absl::flat_hash_map<ActorId, Entry>;

  // Returns the unpacked actor, or null. The pointer is valid until Pack() or Erase() is called.
  StoredActor* Use(const ActorId& actor);
  // Adds an actor that the table does not have.
  StoredActor& Add(const ActorId& actor);
  void Erase(const ActorId& actor) { entries_.erase(actor); }

  // Peek() and entries() do not unpack anything, and do not count as a use.
  const Entry* Peek(const ActorId& actor) const;
  const Entries& entries() const { return entries_; }
  // Returns a copy of a packed actor.
  StoredActor Unpack(const PackedActor& packed) const;

  // Drops the call records (stored answers of earlier calls) that are too old. Actors in compact
  // form (packed) lose such records later: when they are unpacked, or when Pack() next checks them.
  void AgeRecords(absl::Time now);

  // Saves memory: checks the next few actors, and converts those that were not used lately to a
  // compact form (PackedActor). Does nothing before the time NextPacking().
  void Pack(absl::Time now, absl::Duration pause = kPackingPause);
  // Returns the time at which Pack() should be called next.
  absl::Time NextPacking(absl::Duration pause = kPackingPause) const;

 private:
  void List(const ActorId& actor, Entry& entry);
  void Look(ActorId actor);

  Entries entries_;
  std::vector<ActorId> this_round_;  // The actors that the present round still has to look at.
  std::vector<ActorId> next_round_;
  absl::Time round_ended_ = absl::InfinitePast();
  absl::Time aged_ = absl::InfinitePast();  // The last time that AgeRecords() was given.
};

}  // namespace troupe
