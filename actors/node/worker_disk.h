// ShardDisk: runs the disk operations of one copy of a shard: the reading of its data at the start,
// and its writes.
//
// For one event loop only. If an operation fails, the process must end, because it is not known
// which data of the copy are on the disk.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/replication/disk_write.h"
#include "troupe/actors/replication/restored_copy.h"
#include "troupe/actors/replication/shard_journal.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class ShardDisk final : private kj::TaskSet::ErrorHandler {
 public:
  // What a ShardDisk can ask of its worker. The worker outlives the ShardDisk.
  class Worker {
   public:
    // Calls `read`, which reads the data of one shard from the disk. Before that, waits until the
    // reads of other shards that were requested earlier are done.
    virtual kj::Promise<void> ReadInTurn(kj::Function<kj::Promise<void>()> read) = 0;
    // Called if the disk has failed, or if its data cannot be used. This process must then end.
    virtual void OnDiskFailure(std::string why) = 0;

   protected:
    ~Worker() = default;
  };

  // `journal` is null if the shard is not durable.
  ShardDisk(Worker& worker, std::unique_ptr<ShardJournal> journal)
      : worker_(worker), journal_(std::move(journal)) {}

  bool durable() const { return journal_ != nullptr; }
  bool restoring() const { return restoring_; }  // True while Restore() is under way.

  // Reads the copy's data, and passes them to `done`. `lineage` returns the shard's lineage in the
  // newest map. Data of another lineage are deleted, and `done` then gets an empty copy.
  void Restore(kj::Function<uint64_t()> lineage, kj::Function<void(RestoredCopy)> done);
  // Calls `done` when the write is safely on the disk.
  template <typename Done>
  void Write(const DiskWrite& write, Done done) {
    tasks_.add(journal_->Write(write).then(std::move(done)));
  }

 private:
  void taskFailed(kj::Exception&& exception) override;

  Worker& worker_;
  const std::unique_ptr<ShardJournal> journal_;
  bool restoring_ = false;
  kj::TaskSet tasks_{*this};
};

}  // namespace troupe
