// ShardStorage: does the disk I/O of one replica. ShardDisk: the disk that it needs for that.
//
// Used on one event loop only. Every replica has a ShardStorage. That of a memory-only replica
// never uses the disk.
#pragma once

#include <memory>

#include "absl/functional/function_ref.h"
#include "kj/async.h"
#include "troupe/actors/replication/shard_records.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/clock.h"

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

class ShardStorage {
 public:
  class Owner {
   public:
    // Lets the replica take a step, and does what it asks for.
    virtual void Do(absl::FunctionRef<void(ReplicaEffects&)> step) = 0;
    virtual void OnRestored() = 0;  // The replica has its data, and can take a cluster map.
    virtual void OnDiskDone() = 0;  // The replica has learned that a read or write has ended.

   protected:
    ~Owner() = default;
  };

  // All references outlive this object. If the replica is durable, begins to read its data.
  ShardStorage(Clock& clock, const SharedMap& map, ShardDisk& disk, Owner& owner,
               ShardReplica& replica);
  KJ_DISALLOW_COPY(ShardStorage);

  bool durable() const { return durable_; }
  // True until a durable replica has read its data. It takes no maps or messages meanwhile.
  bool restoring() const { return restoring_; }

  // Begins the writes and reads that the replica has asked for.
  void Perform(ReplicaEffects& effects);
  void OnWritten(absl::Time now, uint64_t number);  // `number` is that of a DiskWrite.
  // These two are only for a durable replica that is not restoring().
  void Checkpoint(absl::Time now);
  void Tidy(absl::Time now);  // Must be called regularly.
  // True if work has been postponed to the next Tidy(), because the disk or the worker is busy.
  bool waits_to_tidy() const { return waits_to_tidy_; }

 private:
  void Begin(RestoredReplica restored);
  void OnRead(uint64_t number, const ReadImages& read);

  Clock& clock_;
  const SharedMap& map_;
  ShardDisk& disk_;
  Owner& owner_;
  ShardReplica& replica_;
  const bool durable_;
  bool restoring_ = durable_;
  absl::Time next_tidy_ = absl::InfinitePast();
  bool waits_to_tidy_ = false;
  // A read cannot be cancelled, and may end after this object. So it holds a weak copy of this.
  const std::shared_ptr<ShardStorage*> alive_ = std::make_shared<ShardStorage*>(this);
  kj::Promise<void> restore_ = nullptr;  // Must stay last, because it uses the other members.
};

}  // namespace troupe
