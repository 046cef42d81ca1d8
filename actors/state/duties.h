// Duties: the work that an actor still has to do, as the copies of its shard store it beside its
// state: the told calls that are not answered yet, the turn that it has begun, and its agenda.
//
// Duties are what a copy stores, and DutyChanges what the primary sends. Modules add nothing here:
// they keep rows (rows.h), of which a copy knows only the agenda.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "troupe/actors/calls/limits.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/state/begun_turn.h"
#include "troupe/actors/state/outbox.h"
#include "troupe/actors/wake_time.h"

namespace troupe {

static_assert(kOutboxBytesMax + kBegunBytesMax <= kDutiesBytesMax,
              "The duties of one actor do not fit into a frame beside its state and call records: "
              "lower one of their limits, or raise kFrameBytesMax in rpc/limits.h");

// What a copy must know of an actor's rows without reading them.
struct Agenda {
  TableSet tables = 0;  // The tables in which the actor has rows.
  WakeTime wake = {};

  bool has_savepoint() const { return (tables & SetOf(kSavepointTable)) != 0; }
  friend bool operator==(const Agenda&, const Agenda&) = default;
};
using SharedAgenda = std::shared_ptr<const Agenda>;

// The members are shared values that never change. A null member means that the actor has no duties
// of this kind. If a Duties object describes a change of an actor, a null member means that nothing
// has changed, and an empty member means that the actor has no duties of this kind any more.
struct Duties {
  OutboxSnapshot outbox;  // Tell() calls that are not answered yet.
  SharedBegun begun;      // The running turn, if it has called other actors.
  SharedAgenda agenda;

  bool empty() const { return outbox == nullptr && begun == nullptr && agenda == nullptr; }
  bool wakes_at_once() const { return agenda != nullptr && agenda->wake.at_once(); }
  bool has_savepoint() const { return agenda != nullptr && agenda->has_savepoint(); }
  // Returns true if the actor must be active now, even if nobody calls it.
  bool MustRun() const {
    return outbox != nullptr || begun != nullptr || wakes_at_once() || has_savepoint();
  }

  // Adds an older change to this one: the members that are null here get the values of `older`.
  void Merge(const Duties& older);
};

// A change of Duties in the form in which it is sent to a copy. For the outbox, only the difference
// is sent.
struct DutyChanges {
  std::shared_ptr<const OutboxChanges> outbox;
  SharedBegun begun;
  SharedAgenda agenda;

  size_t bytes() const;  // An estimate, used to split batches into chunks.
};

// Returns what must be sent to a copy that has the duties `before`, so that `change` takes effect
// there.
DutyChanges Difference(const Duties& before, const Duties& change);
void Apply(const DutyChanges& changes, Duties& to);

// For checks: compares the duties that two copies have for the same actor. Returns the name of the
// first member that differs, or an empty string. Ignores values that each copy calculates by its
// own clock.
std::string DifferentPart(const Duties& a, const Duties& b);

}  // namespace troupe
