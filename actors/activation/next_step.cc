#include "troupe/actors/activation/next_step.h"

#include <optional>

namespace troupe {
namespace {

// Returns what the actor waits for if it has no work that needs its object.
std::optional<NextStep> WhyNoWork(const ActorFacts& actor, bool has_entry) {
  using enum NextStep;
  if (actor.held) {  // Only reads run, and they overtake a replay (P6.33).
    if (!has_entry) return kAwaitRelease;
    if (actor.deactivated) return kAwaitNextActivation;
    return std::nullopt;
  }
  if (actor.replay_waits) {  // No other run begins before an interrupted one.
    if (actor.unfit) return kIdle;
    return std::nullopt;
  }
  if (actor.tentative) {  // Only calls with the claim of the savepoint run.
    if (!has_entry) return kAwaitSavepoint;
    return std::nullopt;
  }
  if (actor.deactivated) return kAwaitNextActivation;  // No turn follows OnDeactivate().
  if (actor.restart_is_due) return std::nullopt;       // OnActivate() must start the timers again.
  if (!has_entry) return actor.mailbox_is_empty ? kIdle : kAwaitMove;
  if (actor.passes_calls_on) return kAwaitNextActivation;
  return std::nullopt;
}

}  // namespace

NextStep NextStepOf(const ActorFacts& actor, NextEntryKind entry) {
  using enum NextStep;
  const bool has_entry = entry != NextEntryKind::kNone;
  if (actor.stopped) return kAwaitNextActivation;
  if (actor.has_turn) return kAwaitTurn;
  // An urgent call needs no object, and other calls wait for it.
  if (actor.urgent_waits && !actor.held) return kRunUrgent;
  if (const auto wait = WhyNoWork(actor, has_entry)) return *wait;
  if (!actor.has_object) {
    if (actor.reads > 0) return kAwaitReadsOfOldObject;  // An actor has one object at a time.
    return actor.new_object_is_unsafe && has_entry ? kRefuseWithoutObject : kMakeObject;
  }
  if (actor.replay_waits && !actor.held) return kReplay;
  if (!has_entry) return kEndRestart;
  return MayRunBesideReads(actor.reads, entry) ? kRunEntry : kAwaitReads;
}

}  // namespace troupe
