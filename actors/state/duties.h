// Duties: the work that an actor still has to do, such as reminders that are not due yet and Tell()
// calls that are not answered yet. The copies of the actor's shard store the duties beside the
// actor's state.
//
// Duties are what a copy stores, DutyChanges what the primary sends, DutyTables what the turns of
// an active actor change, and a DutySnapshot what a failed turn goes back to. To add a kind of
// duty, write its type, and change this file, duties.cc, replication/duties_codec.cc and
// replication.capnp. Backups and the rollback of a transaction ignore the new kind, unless you add
// it to them: see how they treat reminders.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "troupe/actors/calls/limits.h"
#include "troupe/actors/state/actor_lock.h"
#include "troupe/actors/state/begun_turn.h"
#include "troupe/actors/state/facets.h"
#include "troupe/actors/state/outbox.h"
#include "troupe/actors/state/reminder_table.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/actors/state/watch_table.h"

namespace troupe {

static_assert(kOutboxBytesMax + kBegunBytesMax + kWatchesBytesMax + kFacetsBytesMax <=
                  kDutiesBytesMax,
              "The duties of one actor do not fit into a frame beside its state and call records: "
              "lower one of their limits, or raise kFrameBytesMax in rpc/limits.h");

// The members are shared values that never change. A null member means that the actor has no duties
// of this kind. If a Duties object describes a change of an actor, a null member means that nothing
// has changed, and an empty member means that the actor has no duties of this kind any more.
struct Duties {
  ReminderTable::Snapshot reminders;
  OutboxSnapshot outbox;  // Tell() calls that are not answered yet.
  WatchSnapshot watches;
  SharedActorLock lock;  // The transaction lock on the actor.
  SharedBegun begun;     // The running turn, if it has called other actors.
  FacetSnapshot facets;

  bool empty() const;
  // Returns true if the actor must be activated even if nobody calls it. Ignores reminders: an
  // actor with reminders is activated only when one is due.
  bool MustRun() const;

  // Adds an older change to this one: the members that are null here get the values of `older`.
  void Merge(const Duties& older);
};

// A change of Duties in the form in which it is sent to a copy. For the outbox, only the difference
// is sent.
struct DutyChanges {
  ReminderTable::Snapshot reminders;
  std::shared_ptr<const OutboxChanges> outbox;
  WatchSnapshot watches;
  SharedActorLock lock;
  SharedBegun begun;
  FacetSnapshot facets;

  size_t bytes() const;  // An estimate, used to split batches into chunks.
};

// Returns what must be sent to a copy that has the duties `before`, so that `change` takes effect
// there.
DutyChanges Difference(const Duties& before, const Duties& change);
void Apply(const DutyChanges& changes, Duties& to);

// A snapshot of an actor's pending work (reminders, outbox and so on). If a method fails, the
// pending work is restored from this snapshot.
struct DutySnapshot {
  ReminderTable::Snapshot reminders;
  OutboxSnapshot outbox;
  WatchSnapshot watches;
  FacetSnapshot facets;
  friend bool operator==(const DutySnapshot&, const DutySnapshot&) = default;
};

// The pending work (reminders, outbox and so on) of an actor that is in memory, in the form that
// its methods change.
struct DutyTables {
  void LoadDuties(const Duties& stored);
  DutySnapshot SnapshotOfDuties() const;
  void RestoreDuties(const DutySnapshot& before);
  void EraseDuties();  // Deletes the duties that end with the actor's state.
  // Compares each kind of pending work (reminders, outbox and so on) with `before`, and flags the
  // changed kinds in `unsent`, so that they get replicated. Returns true if anything has changed.
  bool NoteChangedDuties(const DutySnapshot& before);
  // Returns the kinds of pending work (reminders, outbox and so on) that are flagged in `unsent` as
  // changed, so that they can be replicated. Clears these flags.
  Duties TakeUnsentDuties(const ReplicaMutations& mutations);

  ReminderTable reminders;
  Outbox outbox;
  WatchTable watches;
  SharedActorLock lock;  // The transaction lock. Null if the actor is not locked.
  SharedBegun begun;     // The running turn, if the copies know of it, or null.
  FacetSnapshot facets;  // Refs that allow only some methods. Null if there are none.

  // Which duties have changed since the last message to the copies.
  struct Unsent {
    bool reminders = false;
    bool outbox = false;
    bool watches = false;
    bool lock = false;
    bool begun = false;
    bool facets = false;
    friend bool operator==(const Unsent&, const Unsent&) = default;
  } unsent;
};

// For checks: compares the duties that two copies have for the same actor. Returns the name of the
// first member that differs, or an empty string. Ignores values that each copy calculates by its
// own clock.
std::string DifferentPart(const Duties& a, const Duties& b);

}  // namespace troupe
