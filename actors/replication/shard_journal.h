// ShardJournal: reads and writes the records of one durable shard in the node's RecordStore.
//
// Used and destroyed on one event loop. A write that has begun goes on after the journal is
// destroyed.
#pragma once

#include "kj/async.h"
#include "troupe/actors/replication/disk_write.h"
#include "troupe/actors/replication/restored_copy.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/record_store.h"

namespace troupe {

class ShardJournal {
 public:
  // `host` and `records` must outlive the journal.
  ShardJournal(Host& host, RecordStore& records, ShardId shard, Id128 cluster);

  // Returns the copy as it is on the disk. Must not be called while a write is under way. Rejects
  // if the records cannot be read, are damaged, or belong to another cluster or have another
  // format. The error says what to do.
  kj::Promise<RestoredCopy> Load();
  // The promise resolves once the write would survive a loss of power, and is rejected if the disk
  // fails. Writes are done in the order of the calls.
  kj::Promise<void> Write(const DiskWrite& write);
  // Erases all records of the shard. Called when the copy no longer exists.
  kj::Promise<void> Erase();
  // Returns the change that erases the records of all shards.
  static EraseRecords AllShards();

 private:
  Host& host_;
  RecordStore& records_;
  const ShardId shard_;
  const Id128 cluster_;
};

}  // namespace troupe
