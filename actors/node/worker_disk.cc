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
  constexpr size_t kRestoredAtOnce = 3;  // A disk serves several reads as fast as one.
  kj::Promise<void> turn = kj::READY_NOW;
  if (restores_.size() == kRestoredAtOnce) {
    turn = kj::mv(restores_.front());
    restores_.pop_front();
  }
  auto ended = kj::newPromiseAndFulfiller<void>();
  auto read = turn.then([this, shard] {
    return JournalOf(shard).Load(self_.host, *self_.options.records,
                                 self_.options.replica.resident_bytes);
  });
  restores_.push_back(kj::mv(ended.promise));
  // Lets the next read begin, even if this one is cancelled.
  auto next = kj::defer([ended = kj::mv(ended.fulfiller)]() mutable { ended->fulfill(); });
  return OrEnd(read.then(kj::mv(begin)).attach(kj::mv(next)));
}

void WorkerDisk::Write(ShardId shard, const DiskWrite& write) {
  JournalOf(shard).Write(write, changes_);
  writes_.emplace_back(shard, write.number);
  unwritten_image_bytes_ += write.images.bytes().size();
  unflushed_image_bytes_ += write.images.bytes().size();
  flush_.RequestLast();
}

void WorkerDisk::Read(ShardId shard, DiskRead read, OnRead then) {
  auto& waiting = (read.bytes_max == SIZE_MAX ? short_reads_ : long_reads_).waiting;
  const auto place = read.urgent ? waiting.begin() : waiting.end();
  waiting.insert(place, {shard, std::move(read), kj::mv(then)});
  ++open_reads_;
  read_.RequestLast();
}

void WorkerDisk::BeginReads(ReadQueue& queue) {
  struct Job {
    ShardJournal journal;
    DiskRead read;
    ReadImages result = {};
  };
  for (; queue.free_threads > 0 && !queue.waiting.empty(); --queue.free_threads) {
    const auto jobs =
        std::make_shared<std::vector<Job>>();  // The other thread may outlive this one.
    std::vector<OnRead> callers;
    for (; !queue.waiting.empty() && jobs->size() < queue.at_once; queue.waiting.pop_front()) {
      WaitingRead& next = queue.waiting.front();
      jobs->push_back({JournalOf(next.shard), std::move(next.read)});
      callers.push_back(kj::mv(next.then));
    }
    auto done = OrEnd(self_.host.OffloadRead([jobs, records = self_.options.records] {
      for (Job& job : *jobs) job.result = job.journal.Read(*records, job.read);
    }));
    const auto began = reads_began_.insert(reads_began_.end(), self_.Now() - self_.stalled);
    self_.tasks.add(done.then([this, &queue, jobs, began, callers = std::move(callers)]() mutable {
      reads_began_.erase(began);
      open_reads_ -= callers.size();
      ++queue.free_threads;
      BeginReads(queue);
      for (size_t i = 0; i < callers.size(); ++i) {
        KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { callers[i]((*jobs)[i].result); }))
          self_.host.log().Error("what was read from the disk could not be used",
                                 {{"error", Words(*e)}});
      }
    }));
  }
}

kj::Promise<void> WorkerDisk::Erase(ShardId shard) {
  self_.tasks.add(Flush());  // Other shards must hear of their writes even if the caller cancels.
  changes_.push_back(JournalOf(shard).Erase());
  return Flush();
}

kj::Promise<void> WorkerDisk::Flush() {
  if (changes_.empty()) return kj::READY_NOW;
  auto done = self_.options.records->Write(self_.host, std::exchange(changes_, {}));
  return OrEnd(done.then([this, writes = std::exchange(writes_, {}),
                          image_bytes = std::exchange(unflushed_image_bytes_, 0)] {
    unwritten_image_bytes_ -= image_bytes;
    const absl::Time now = self_.Now();
    for (const auto& [shard, number] : writes) written_(now, shard, number);
  }));
}

}  // namespace troupe
