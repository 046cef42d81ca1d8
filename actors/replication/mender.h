// Mender: takes the place of the primary if a damaged replica is elected (docs/protocol.md P3.31).
// MendSource: answers its requests in any other replica. Both are parts of ShardReplica.
//
// A Mender serves nothing. It hands the shard over to a replica that is better off. If there is
// none, it fills its holes from the other replicas, which may be damaged, too. They have promised
// its epoch, in which no batch is made meanwhile, so their data does not change.
//
// Do no I/O and read no clock.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/replication/replica_state.h"

namespace troupe {

class Mender {
 public:
  explicit Mender(ReplicaState& replica) : replica_(replica), epoch_(replica.view.entry.epoch) {}

  // Call it after each map, and at NextDeadline().
  void Tick(absl::Time now, ReplicaEffects& out);
  void OnMessage(absl::Time now, ReplicaId from, const ReplicaMessage& message,
                 ReplicaEffects& out);
  // Gives up what is missing. Only if stuck().
  void Salvage(absl::Time now);

  absl::Time NextDeadline() const { return next_tick_; }
  Epoch epoch() const { return epoch_; }
  bool done() const { return replica_.disk->damage() == nullptr; }  // The replica may lead now.
  // True if holes are left although all replicas on running nodes have given what they have.
  bool stuck() const;
  // The replicas that have not given what they have yet.
  ReplicaSet Awaited() const;

 private:
  struct Source {
    std::optional<Version> position;
    bool whole = false;
    bool used = false;
  };
  // The transfer from one source.
  struct Pull {
    ReplicaId from = 0;
    IdRange rest;
    absl::Time ask_at = absl::InfinitePast();
    ReplicaDamage doubts = {};  // The actors of which the source has a version that may be void.
    OwnedRead reading = nullptr;
  };

  ReplicaDamage& damage() const { return *replica_.disk->damage(); }
  bool IsElectable(ReplicaId id) const;
  bool HasAllAcknowledged(ReplicaId id, const MendPage& page) const;
  bool ReachesFurther(const MendPage& page);
  void Proceed(absl::Time now, ReplicaEffects& out);
  bool HandsOver(absl::Time now, ReplicaEffects& out);
  void ChooseSource();
  void Send(ReplicaId to, ReplicaBody body, ReplicaEffects& out) const;
  void TakePage(absl::Time now, const MendPage& page, const ActorId& end);
  Version TrustedUpTo(const MendPage& page) const;
  void Merge(absl::Time now, const ActorId& actor, const ActorUpdate* theirs,
             const ReplicaDamage& their_damage, std::string& for_disk);
  bool MayServeWithHoles() const;
  void Finish(absl::Time now, std::string last_updates = {});

  ReplicaState& replica_;
  const Epoch epoch_;
  // The position that the replica has once it is whole. Its own one stays until then, because the
  // disk learns of new holes only with a checkpoint.
  Version reach_ = replica_.position;
  std::map<ReplicaId, Source> sources_;
  std::optional<Pull> pull_;
  std::optional<MovePrimary> move_;  // Proposed, with an unknown outcome.
  absl::Time propose_at_ = absl::InfinitePast();
  absl::Time next_tick_ = absl::InfinitePast();
};

class MendSource {
 public:
  explicit MendSource(ReplicaState& replica) : replica_(replica) {}
  // `message` must be a MendRequest of the newest epoch that the replica knows.
  void OnRequest(absl::Time now, const ReplicaMessage& message, ReplicaEffects& out);

 private:
  void Answer(absl::Time now, const ReplicaMessage& message, IdRange keys,
              ReplicaEffects& out) const;

  ReplicaState& replica_;
  OwnedRead reading_;
  Epoch reading_for_ = 0;
};

}  // namespace troupe
