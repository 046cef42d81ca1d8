// ActivationShard: the part of a ServingShard that its activations see.
//
// It owns the objects that lie below the activations, such as ShardCommits. Its virtual functions
// are all that an activation can ask of the ServingShard above it.
//
// Used on one event loop only. Belongs to one epoch, and outlives the activation.
#pragma once

#include <cstdint>

#include "absl/time/time.h"
#include "troupe/actors/activation/activation_worker.h"
#include "troupe/actors/activation/failing_work.h"
#include "troupe/actors/activation/shard_phase.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/names/actor_view.h"
#include "troupe/actors/replication/cold_actors.h"
#include "troupe/actors/replication/shard_commits.h"
#include "troupe/actors/replication/shard_space.h"

namespace troupe {

class Activation;
class Host;
class Mailbox;
class ShardChannels;
class ShardPart;

class ActivationShard : private ColdActors::Owner {
 public:
  Host& host;
  ActivationWorker& worker;
  ShardCommits commits;
  const ShardSpace space;
  ColdActors cold;
  FailingWork failing_work;
  // The number of the shard's next turn. It begins at random, so that no two turns of an actor have
  // the same number, even on different primaries.
  uint64_t next_turn;

  ShardId id() const { return commits.shard(); }
  ShardPhase phase() const { return phase_; }
  bool MayChange() const;  // Returns true if work that nobody waits for may begin now.
  bool Has(const ActorId& actor) const;  // Returns true if `actor` belongs to this shard.
  // For direct calls (docs/channels.md C12). FindCallee() returns null unless the actor is active
  // here. AdmitsAtOnce() then says whether the shard admits a call to it now.
  Activation* FindCallee(ActorView actor) const;
  bool AdmitsAtOnce(absl::Time now, const MethodInfo& method);

  // What an actor writes to the channels goes into the next batch. The cause must be in the same
  // batch, so the actor must save its own change before the event loop goes on.
  virtual ShardChannels& channels() = 0;
  virtual bool HasDeadLetters(const ActorId& actor) const = 0;
  virtual Activation* Find(ActorView actor) const = 0;  // Null if the actor is not active.
  // Returns what the module with this table keeps for the shard, or null.
  virtual ShardPart* PartOf(TableId table) = 0;
  // Returns true if a running method of an actor in this shard may be waiting for one of the calls
  // in `mailbox`.
  virtual bool TurnsNeed(const Mailbox& mailbox) const = 0;

  // Registers the activation for deadline checks. The shard calls activation.Look() at its next
  // check. Each Look() returns the time at which the shard must call it again.
  virtual void LookAfter(Activation& activation) = 0;
  // Removes an activation that has ended in an orderly way. The calls that are left in its mailbox
  // go to a new activation of the actor.
  virtual void Retire(Activation& activation) = 0;
  // Tells the shard at which wall-clock time it must call Activation::Wake(), if ever.
  virtual void WakeAt(const ActorId& actor, absl::Time due) = 0;
  virtual void OnWakeRefused() = 0;  // A part's turn has met full memory or a congestion.
  virtual void OnSuspended(const ActorId& actor, bool suspended) = 0;
  // An actor of this type needs a newer program. For kAwaitsNewerFor, the shard looks for an
  // in-sync replica that has one, and moves there.
  virtual void SeekNewerProgram(uint64_t type) = 0;
  virtual void OnErased(const ActorId& actor) = 0;  // Ends any suspension of the actor.

 protected:
  // The references outlive this object. The replica has just begun to serve.
  ActivationShard(Host& host, ActivationWorker& worker, ShardReplica& replica,
                  ShardCommits::Owner& owner);
  ~ActivationShard() = default;

  ShardPhase phase_;

 private:
  // Implements ColdActors::Owner.
  bool IsActive(ActorView actor) const final { return Find(actor) != nullptr; }
  void OnLoadedAfterAll(const ActorId& actor) override = 0;
};

// What a module's ShardPart (deep_part.h) can ask of its shard.
class ModuleShard : public ActivationShard {
 public:
  // Activates the actor, and lets its parts work between turns soon.
  // Logs an error instead if this node does not host its type.
  virtual void Nudge(const ActorId& actor) = 0;
  virtual size_t AllowWakes() = 0;  // Returns how many actors may be nudged now.

 protected:
  using ActivationShard::ActivationShard;
  ~ModuleShard() = default;
};

}  // namespace troupe
