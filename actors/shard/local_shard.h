// LocalShard: one replica of one shard on its worker, with its disk.
//
// Passes cluster maps, messages and the time to the ShardReplica, which keeps the replica in sync
// with the others, and does what the ShardReplica asks for. For each epoch in which the replica
// serves as the primary, it has a ServingShard, which runs the actors.
//
// Used on one event loop only.
#pragma once

#include <memory>
#include <vector>

#include "troupe/actors/replication/shard_replica.h"
#include "troupe/actors/shard/call_checks.h"
#include "troupe/actors/shard/serving_shard.h"
#include "troupe/actors/shard/shard_storage.h"
#include "troupe/actors/shard/shard_worker.h"
#include "troupe/runtime/deferred.h"
#include "troupe/runtime/host.h"

namespace troupe {

class LocalShard final : private ActorSource,
                         private ShardCommits::Owner,
                         private ShardStorage::Owner {
 public:
  // A durable replica first reads its data from the disk. Until this is done, it ignores messages
  // and sends none.
  LocalShard(Host& host, ShardWorker& worker, ShardId shard, ReplicaId self,
             const ReplicaOptions& options);
  ~LocalShard() noexcept override;

  // `before` is the previous map if it has the same nodes and shard sets, or else null.
  void OnMap(const ClusterState& map, const ClusterState* before = nullptr);
  // ShardReplica explains these four. The first two must not be called while restoring().
  void OnMessage(absl::Time now, ReplicaId from, const ReplicaMessage& message);
  bool OnBatch(absl::Time now, const Batch& batch);
  void OnReceipt(absl::Time now, ReplicaId from, const Receipt& receipt);
  bool CollectFor(absl::Time now, Rounds& rounds, size_t learner_bytes);
  void OnConfirmed(uint64_t id, const ClusterState& map);  // See ShardWorker::ConfirmRead().
  // Tells the replica that `peer` has not answered for the time `silence`. The replica reacts at
  // the next tick: see ShardReplica::OnPeerSilent().
  void OnPeerSilent(absl::Time now, ReplicaId peer, absl::Duration silence);
  void OnWritten(absl::Time now, uint64_t number) { storage_.OnWritten(now, number); }
  void Checkpoint(absl::Time now) { storage_.Checkpoint(now); }
  // `no_room` is true if the disk of this node is full.
  void SetNoRoom(absl::Time now, bool no_room);
  // `stalled` is the total time for which the event loop has been blocked.
  void Tick(absl::Time now, absl::Duration stalled);
  // Like Tick(), but `replica_` does its regular work even if its next deadline has not passed yet.
  void TickNow(absl::Time now, absl::Duration stalled);
  void EndLoopTurn(absl::Time now);
  // Returns the time at which Tick() or ServingShard::CheckDeadlines() next has work. Until then,
  // the worker calls them only once per second, unless it gets ShardWorker::MarkDue().
  absl::Time NextWork(absl::Time now) const;

  // Takes a call to an actor of this shard. The call is answered now or later.
  void Deliver(absl::Time now, kj::Own<InboundCall> call);
  // Null unless this replica serves. The pointer must not be kept beyond the present event.
  ServingShard* serving() const { return serving_.get(); }
  // Begins to hand the shard over to the in-sync replica `to`. Returns false if this is not
  // possible now.
  bool BeginMove(ReplicaId to);

  bool restoring() const { return storage_.restoring(); }  // True while it reads its disk.
  // True if this replica has led although it lacked confirmed changes (P3.27).
  bool lost_calls() const { return lost_calls_; }
  ShardReplica& replica() { return replica_; }
  const ShardReplica& replica() const { return replica_; }
  // Lets the replica take a step, and does what it asks for.
  void Do(absl::FunctionRef<void(ReplicaEffects&)> step) override;
  // Returns for how long this primary has sent no answer although calls wait, or has not begun to
  // serve. Returns zero if the primary answers calls normally.
  absl::Duration StalledFor(absl::Time now) const;
  void ForgetDeadline();  // Call it when replica() may need its next tick earlier.

 private:
  // Implements ActorSource.
  void TakeChanges(uint64_t batch, ActorSource::Take take) override {
    if (serves()) serving_->TakeChanges(batch, take);
  }
  size_t ChangedBytes() const override { return serves() ? serving_->ChangedBytes() : 0; }
  bool Busy() const override { return serves() && serving_->Busy(); }
  bool HasTurnSince(absl::Time time) const override {
    return serves() && serving_->activations().AnyTurnSince(time);
  }
  // Implements ShardCommits::Owner.
  void OnBatchWanted() override { worker_.Touch(shard_); }
  // Implements ShardStorage::Owner.
  void OnRestored() override { OnMap(worker_.map()); }
  void OnDiskDone() override;

  // The replica ends an epoch a moment before Perform() ends its ServingShard.
  bool serves() const { return serving_ != nullptr && serving_->commits.serves(); }
  void Perform(ReplicaEffects& effects);
  void ReleaseAnswers() {
    if (serving_ != nullptr) serving_->ReleaseAnswers();
  }
  void OnServing(ServingChange change);
  void OnSetBack(ReplicaId replica);
  void Evict();
  void MoveToNewerProgram(absl::Time now);
  CallOutcome AnswerWithoutServing(absl::Time now, const InboundCall& call);

  Host& host_;
  ShardWorker& worker_;
  const CallChecks checks_{worker_};
  const ShardId shard_;
  const ReplicaId self_;
  ShardReplica replica_;
  // When `replica_` next needs a Tick(). InfinitePast if this time is not known, and `replica_`
  // must be asked for it.
  absl::Time deadline_ = absl::InfinitePast();
  bool leads_ = false;       // The map says that this replica is the primary.
  absl::Time starts_since_;  // While it leads but does not serve: when that began.
  bool lost_calls_ = false;
  ShardStorage storage_;
  // Those of earlier epochs are destroyed a little later, because their code may be running now.
  std::vector<std::unique_ptr<ServingShard>> stopped_;
  Deferred sweep_{[this] { (void)std::exchange(stopped_, {}); }};
  std::unique_ptr<ServingShard> serving_;
};

}  // namespace troupe
