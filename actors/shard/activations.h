// Activations: the activations of one shard, on the node that has the primary of the shard. An
// activation is the object in memory that runs an actor.
//
// Used on one event loop only. Checks regularly whether the calls to the actors have passed their
// deadlines. Ends an activation that has been idle for as long as its idle timeout.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/activation.h"
#include "troupe/actors/shard/tally.h"
#include "troupe/actors/state/due_heap.h"
#include "troupe/runtime/deferred.h"

namespace troupe {

class Activations {
 public:
  Activations() = default;
  ~Activations() noexcept;
  KJ_DISALLOW_COPY(Activations);

  Activation* Find(ActorView actor) const;  // Null if the actor is not active.
  Activation& Add(kj::Own<Activation> activation);
  // Roughly the number of activations that are not idle.
  size_t looked_after() const { return looked_after_.size(); }
  size_t size() const { return by_actor_.size(); }
  std::vector<Activation*> List() const;  // In the order of their ids.

  // Makes the next Look() visit the activation, which then says when it needs the visit after that.
  void LookAfter(Activation& activation);
  // Must be called regularly. Answers the calls whose deadlines have passed. Ends activations that
  // have been idle for as long as their idle timeout, or for `idle_max`. When `idle_max` falls,
  // all activations that are idle by then end soon.
  // While there are more than `idle_objects_max`, those that become idle end after a second.
  void Look(absl::Time now, absl::Duration idle_max, size_t idle_objects_max);
  // Returns the time at which Look() must next be called.
  absl::Time NextLook() const {
    return looked_after_.empty() && end_early_ == 0 ? idle_.next() : absl::InfinitePast();
  }

  // Removes an activation that has ended. Returns the calls that the activation has not begun to
  // run, or nullopt if the activation was already removed.
  std::optional<std::vector<kj::Own<InboundCall>>> Remove(Activation& activation);
  void StopAll();

  void SetSuspended(const ActorId& actor, bool suspended);
  const std::set<ActorId>& suspended() const { return suspended_; }

  void NoteWaits(absl::Time now, LongestWait& longest) const;  // See Activation::NoteWait().
  bool AnyBusy() const;
  bool AnyRunning() const;  // Returns true if an actor is running a turn.
  // Returns true if an actor has been running the same method since before `long_ago`.
  bool AnyTurnSince(absl::Time long_ago) const;
  // Adds the methods that have run for kLongTurn to `out`, until it has `most` entries.
  void AddLongTurns(absl::Time now, std::vector<LongTurn>& out, size_t most) const;
  void AddPausedRuns(absl::Time now, Tally& out) const;

 private:
  struct Looked {
    Activation* activation = nullptr;  // Null if it was removed. Look() drops such an entry.
    // The time at which the activation's deadlines must next be checked. It is stored here, not in
    // the activation, so that Look() need not touch the memory of activations that are not due.
    absl::Time due = absl::InfinitePast();
  };
  void LookAt(size_t index, absl::Time now);
  absl::Time IdleEnd(const Activation& activation) const;
  void SetIdleEnd(Activation& activation, absl::Time end);
  void DropRemovedEntries();
  void RetireIdle(absl::Time now);

  // The order of this map differs from process to process. To keep simulations repeatable, any loop
  // with an effect uses List() instead.
  absl::flat_hash_map<ActorId, kj::Own<Activation>, ActorView::Hash, ActorView::Equal> by_actor_;
  std::vector<Looked> looked_after_;  // The activations that may have unfinished work.
  // When each idle activation reaches its idle timeout, unless it was used since.
  DueHeap idle_;
  size_t idle_objects_max_ = SIZE_MAX;
  absl::Duration idle_max_ = absl::InfiniteDuration();
  size_t end_early_ = 0;  // How many entries of idle_ still have to be taken before their time.
  std::set<ActorId> suspended_;
  // Removed activations, which are destroyed a little later, because their code may be running now.
  std::vector<kj::Own<Activation>> removed_;
  Deferred sweep_{[this] { (void)std::exchange(removed_, {}); }};
};

}  // namespace troupe
