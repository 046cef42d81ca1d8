// ShardJournal: how one durable shard lies in the records of the node's RecordStore. A plain value.
#pragma once

#include "kj/async.h"
#include "troupe/actors/replication/disk_write.h"
#include "troupe/actors/replication/restored_copy.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/record_store.h"

namespace troupe {

class ShardJournal {
 public:
  ShardJournal(ShardId shard, Id128 cluster) : shard_(shard), cluster_(cluster) {}

  // Returns the copy as it is on the disk, with a partial store if its images take more than
  // `resident_bytes`. Must not be called while a write is under way. Rejects
  // if the records cannot be read, are damaged, or belong to another cluster or have another
  // format. The error says what to do.
  kj::Promise<RestoredCopy> Load(Host& host, RecordStore& records, size_t resident_bytes) const;
  ReadImages Read(RecordStore& records,
                  const DiskRead& read) const;  // Blocks, and throws likewise.
  void Write(const DiskWrite& write, std::vector<RecordChange>& changes) const;  // Appends them.
  EraseRecords Erase() const;
  // Returns the change that erases the records of all shards.
  static EraseRecords AllShards();

 private:
  const ShardId shard_;
  const Id128 cluster_;
};

}  // namespace troupe
