#include "troupe/actors/node/worker_disk.h"

#include "troupe/runtime/exception_words.h"

namespace troupe {

kj::Promise<void> WorkerDisk::OrEnd(kj::Promise<void> operation) {
  return operation.catch_([this](kj::Exception&& e) -> kj::Promise<void> {
    self_.control.OnDiskFailure(Words(e));
    return kj::NEVER_DONE;
  });
}

kj::Promise<void> WorkerDisk::Restore(ShardId shard,
                                      kj::Function<kj::Promise<void>(RestoredCopy&&)> begin) {
  auto ended = kj::newPromiseAndFulfiller<void>();
  auto read = reading_.addBranch().then(
      [this, shard] { return JournalOf(shard).Load(self_.host, *self_.options.records); });
  reading_ = ended.promise.fork();
  // Lets the next read begin, even if this one is cancelled.
  auto next = kj::defer([ended = kj::mv(ended.fulfiller)]() mutable { ended->fulfill(); });
  return OrEnd(read.then(kj::mv(begin)).attach(kj::mv(next)));
}

void WorkerDisk::Write(ShardId shard, const DiskWrite& write) {
  JournalOf(shard).Write(write, changes_);
  writes_.emplace_back(shard, write.number);
  flush_.RequestLast();
}

kj::Promise<void> WorkerDisk::Erase(ShardId shard) {
  self_.tasks.add(Flush());  // Other shards must hear of their writes even if the caller cancels.
  changes_.push_back(JournalOf(shard).Erase());
  return Flush();
}

kj::Promise<void> WorkerDisk::Flush() {
  if (changes_.empty()) return kj::READY_NOW;
  auto done = self_.options.records->Write(self_.host, std::exchange(changes_, {}));
  return OrEnd(done.then([this, writes = std::exchange(writes_, {})] {
    const absl::Time now = self_.Now();
    for (const auto& [shard, number] : writes) written_(now, shard, number);
  }));
}

}  // namespace troupe
