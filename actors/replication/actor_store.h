// ActorStore: the actors of one shard, as one copy (replica) of the shard has them. The primary
// sends changes in numbered batches, and the store has each actor as it was after the last batch
// that changed it. The store also keeps the mark, the number of a batch: all in-sync copies are
// known to have every change up to this batch.
//
// Does no I/O and reads no clock. Not thread-safe. The primary has a store, too, and applies the
// same updates to it that it sends to the other copies. If another copy needs the whole state of an
// actor, the primary takes the state from its store, because the actor's object in memory may be in
// the middle of a method (docs/protocol.md P3.9).
//
// The store also has the rows of the actors. It treats each row like an actor whose state is the
// row (names/row_id.h, P6.26).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/names/actor_query.h"
#include "troupe/actors/replication/actor_table.h"
#include "troupe/actors/replication/replica_message.h"

namespace troupe {

class ActorStore {
 public:
  // Returns null if the store does not have the actor, or only its tombstone. The pointer is valid
  // until the store changes or Pack() is called.
  const StoredActor* Find(const ActorId& actor) const;
  // Returns true if Find() would find the actor. Does not unpack the actor.
  bool Has(const ActorId& actor) const;
  // Returns true if the actor wakes at once, or has an unanswered told call. Does not unpack it.
  bool HasMessages(const ActorId& actor) const;
  // Returns (0, 0) if the store knows nothing of the actor. A tombstone has a version, too.
  Version VersionOf(const ActorId& actor) const;

  enum class Outcome : uint8_t {
    kApplied,
    kOlder,      // The store already has this version or a newer one (P3.3).
    kWrongBase,  // The update is a delta that builds on another version than the stored one.
  };
  Outcome Check(const ActorUpdate& update) const;  // Returns what Apply() would return.
  Outcome Apply(const ActorUpdate& update);

  // Returns an update that contains the whole stored actor and gives it the version `stamp`. If the
  // store does not have the actor, returns a tombstone, which is an update that deletes the actor.
  SharedUpdate Image(const ActorId& actor, Version stamp) const;
  SharedUpdate Image(const ActorId& actor) const { return Image(actor, VersionOf(actor)); }

  // ListAboveMark() returns the actors with changes that some in-sync copy may lack. ListAll()
  // returns all actors. Both lists include tombstones and are sorted by actor.
  std::vector<Report::Entry> ListAboveMark() const;
  std::vector<Report::Entry> ListAll() const;

  // Notes that all in-sync copies have every change up to the version `mark`. Does nothing if the
  // stored mark is already higher. Also drops the tombstones (deletion markers) up to this version,
  // because all in-sync copies have applied these deletions.
  void RaiseMark(Version mark);
  Version mark() const { return mark_; }

  // Drops call records (the answers of earlier calls) that are too old to be needed (P6.4). Each
  // copy does this by itself, because a record has the same age on all copies.
  void AgeRecords(absl::Time now) { actors_.AgeRecords(now); }

  // Packs some actors that nobody has used lately, so that they need less memory (actor_table.h).
  // Should be called at NextPacking().
  void Pack(absl::Time now, absl::Duration pause = kPackingPause) { actors_.Pack(now, pause); }
  absl::Time NextPacking(absl::Duration pause = kPackingPause) const {
    return actors_.NextPacking(pause);
  }

  size_t size() const { return actors_.entries().size(); }
  size_t size_without_rows() const { return size() - rows_; }
  // Adds the actors that `query` asks for to `found`. Looks at no more than `left` actors, and
  // subtracts from `left` how many it has looked at.
  void Find(const ActorQuery& query, size_t& left, FoundActors& found) const;
  // Returns the actors that a new primary activates without waiting for a call. Sorted.
  std::vector<ActorId> ListToResume() const;
  // Returns the actors that have rows or want to wake. Not sorted.
  std::vector<std::pair<ActorId, Agenda>> ListAgendas() const;
  // Returns true if an actor has a Tell() call that is not answered, or a savepoint.
  bool HasUnfinished() const;
  // Returns, sorted, the actors that can be deleted because they have no state, call records or
  // anything else left. Actors that have called other actors are never listed. Their callees may
  // remember their turn numbers (which count an actor's method runs), and after a deletion these
  // numbers would start from 1 again.
  std::vector<ActorId> ListEmpty() const;

 private:
  StoredActor& Slot(const ActorId& actor, Version version);

  mutable ActorTable actors_;  // Mutable, because Find() unpacks the actor.
  // The actors with changes after mark_, by the version of the change. An actor that has changed
  // several times is listed under each of these versions.
  std::map<Version, std::vector<ActorId>> recent_;
  Version mark_;     // All in-sync copies have every change up to this version.
  size_t rows_ = 0;  // How many entries of actors_ are rows.
};

}  // namespace troupe
