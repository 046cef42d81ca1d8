// ShardStorage: does the disk I/O of one replica, and decides which of its actors stay in memory
// (docs/protocol.md P3.29). ShardDisk: the disk that it needs for that.
//
// Used on one event loop only. Every replica has a ShardStorage. That of a memory-only replica
// never uses the disk, and finds all actors in memory.
#pragma once

#include <memory>

#include "absl/functional/function_ref.h"
#include "kj/async.h"
#include "troupe/actors/replication/cold_actors.h"
#include "troupe/actors/replication/shard_records.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/actors/shard/activations.h"

namespace troupe {

// The durable replicas of a worker share one ShardDisk. It reports no errors: if an operation
// fails, the node stops using the disk, and that operation never ends.
class ShardDisk {
 public:
  // Passes `begin` the data that an earlier process has left of the shard, which may be none.
  virtual kj::Promise<void> Restore(ShardId shard, kj::Function<void(RestoredReplica&&)> begin) = 0;
  // The worker calls ShardStorage::OnWritten() when the write is done.
  virtual void Write(ShardId shard, const DiskWrite& write) = 0;
  using OnRead = kj::Function<void(const ReadImages& read)>;
  virtual void Read(ShardId shard, DiskRead read, OnRead then) = 0;
  virtual void Erase(ShardId shard) = 0;

  // While this is true, a replica should postpone writing images if it can. Images are copied
  // three times on their way to the disk, and many shards may have some at the same time.
  virtual bool WritesManyImages() const = 0;
  virtual size_t open_reads() const = 0;  // Of all shards, whether they have begun or not.

 protected:
  ~ShardDisk() = default;
};

class ShardStorage final : private ColdActors::Owner {
 public:
  class Owner {
   public:
    // Lets the replica take a step, and does what it asks for.
    virtual void Do(absl::FunctionRef<void(ReplicaEffects&)> step) = 0;
    virtual void OnRestored() = 0;  // The replica has its data, and can take a cluster map.
    virtual void OnDiskDone() = 0;  // The replica has learned that a read or write has ended.
    virtual void OnLoadedAfterAll(const ActorId& actor) = 0;  // See ColdActors.

   protected:
    ~Owner() = default;
  };

  // All references outlive this object. If the replica is durable, begins to read its data.
  ShardStorage(Clock& clock, ActivationWorker& worker, ShardDisk& disk, Owner& owner,
               ShardReplica& replica, const ReplicaOptions& options, const Activations& activations,
               const NextBatch& next_batch);
  KJ_DISALLOW_COPY(ShardStorage);

  bool durable() const { return durable_; }
  // True until a durable replica has read its data. It takes no maps or messages meanwhile.
  bool restoring() const { return restoring_; }
  size_t CountActors() const;  // Including those that are only on disk.

  // ---- Writing and reading

  // Begins the writes and reads that the replica has asked for.
  void Perform(ReplicaEffects& effects);
  void OnWritten(absl::Time now, uint64_t number);  // `number` is that of a DiskWrite.
  void Checkpoint(absl::Time now);  // Only for a durable replica that is not restoring().
  // Passes the changes that `source` makes on to `take`. A durable shard adds those of its index.
  void AddIndex(absl::FunctionRef<void(ActorSource::Take)> source, ActorSource::Take take) const {
    durable_ ? index_.Add(replica_.store(), source, take) : source(take);
  }
  void Tick(absl::Time now);
  // True if work has been postponed to the next Tick(), because of the disk or the memory.
  bool has_postponed_work() const { return waits_to_tidy_ || cold_.waits_for_memory(); }

  // ---- The actors in the memory of a primary

  ColdActors& cold() { return cold_; }
  const ColdActors& cold() const { return cold_; }
  // Returns true if the actor can be activated, or be given a call, without waiting for the disk.
  bool IsAtHand(ActorView actor) const {
    return !replica_.store().partial() ||
           (!cold_.IsLoading(actor) && activations_.Find(actor) != nullptr);
  }
  // Returns true if the actor is active, or is being read in order to become active.
  bool IsInUse(ActorView actor) const {
    return activations_.Find(actor) != nullptr || cold_.IsLoading(actor);
  }
  // Returns how many idle actors may keep their objects for their whole idle timeout.
  size_t IdleObjectsMax() const;

  // Reads the actors that must run without being called, such as those with a run to replay, and
  // then calls `then`. Nothing leaves memory meanwhile, so `then` finds all of them in the store.
  void Start(std::function<void()> then);
  bool starting() const { return starting_; }
  void Stop();  // Drops the reads of a primary that stops serving, without calling back.

  // Lets the entries of an actor leave memory at the next Tick(). Returns false if it has none.
  bool Release(const ActorId& actor);
  void ReleaseAll();  // The entries of the actors that are in use stay anyway.

 private:
  void Begin(RestoredReplica restored);
  // Implements ColdActors::Owner.
  OwnedRead BeginRead(DiskRead read, PendingRead::Then then) override;
  bool IsActive(ActorView actor) const override { return activations_.Find(actor) != nullptr; }
  void ReleaseRows(const IdRange& rows) override { replica_.Release(rows); }
  void OnLoadedAfterAll(const ActorId& actor) override { owner_.OnLoadedAfterAll(actor); }

  void OnRead(uint64_t number, const ReadImages& read);
  void Evict();

  Clock& clock_;
  ActivationWorker& worker_;
  ShardDisk& disk_;
  Owner& owner_;
  ShardReplica& replica_;
  const Activations& activations_;
  const NextBatch& next_batch_;
  const bool durable_;
  const ShardIndex index_;
  ColdActors cold_;
  bool restoring_ = durable_;
  bool starting_ = false;
  absl::Time next_tidy_ = absl::InfinitePast();
  bool waits_to_tidy_ = false;
  // A read cannot be cancelled, and may end after this object. So it holds a weak copy of this.
  const std::shared_ptr<ShardStorage*> alive_ = std::make_shared<ShardStorage*>(this);
  kj::Promise<void> restore_ = nullptr;  // Must stay last, because it uses the other members.
};

}  // namespace troupe
