#include "troupe/actors/worker/worker_disk.h"

#include "troupe/actors/replication/write_ahead_log.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// A trip to the disk's thread ends when it has read this much. Its other reads take the next one.
constexpr size_t kReadTripBytes = 4 << 20;

// Returns how long the next trip must wait after one that has read `bytes`. While memory is low,
// large actors must not come from the disk faster than they may run, and leave again (P3.26).
absl::Duration PauseAfterReads(const MemoryBudget& budget, size_t bytes) {
  if (budget.level() == MemoryLevel::kEnough || bytes < kReadTripBytes / 4) return {};
  const double paces =
      4.0 * static_cast<double>(bytes) / static_cast<double>(budget.CopiedBytesMax() + 1);
  return std::min(WorkerMemory::kPace * paces, absl::Milliseconds(500));
}

}  // namespace

WorkerDisk::WorkerDisk(WorkerSelf& self, OnWritten written, OnFlushed flushed)
    : self_(self), written_(kj::mv(written)), flushed_(kj::mv(flushed)) {
  if (self.options.stored == nullptr) return;
  last_sequence_ = self.options.stored->last_sequence();
  for (auto& [shard, stored] : self.options.stored->shards()) {
    using enum StoredShard::Checkpoint;
    if (self.WorkerOf(shard) != self.options.index) continue;
    if (stored.checkpoint == kErased) {
      ShardRecords(shard).EraseCheckpoint(stored.sequence, changes_);
      write_.RequestLast();
    }
    if (stored.checkpoint != kValid && stored.entries.empty()) continue;
    At(shard) = {.exists = true, .logged = !stored.entries.empty()};
    unclaimed_.emplace(shard, std::move(stored));
  }
}

WorkerDisk::Shard& WorkerDisk::At(ShardId shard) {
  if (shard >= shards_.size()) shards_.resize(shard + 1);
  return shards_[shard];
}

std::vector<ShardId> WorkerDisk::Unclaimed() const {
  std::vector<ShardId> shards;
  for (const auto& [shard, stored] : unclaimed_) shards.push_back(shard);
  return shards;
}

bool WorkerDisk::IsFull() const {
  const WorkerOptions& options = self_.options;
  return options.records != nullptr &&
         (options.records->room() == DiskRoom::kFull || options.log->lacks_room());
}

kj::Promise<void> WorkerDisk::OrEnd(kj::Promise<void> operation) {
  return operation.catch_([this](kj::Exception&& e) -> kj::Promise<void> {
    self_.control.OnDiskFailure(Words(e));
    return kj::NEVER_DONE;
  });
}

kj::Promise<void> WorkerDisk::Restore(ShardId shard, kj::Function<void(RestoredReplica&&)> begin) {
  auto stored = unclaimed_.extract(shard);
  if (stored.empty())
    return OrEnd(kj::evalLater([] { return RestoredReplica(); }).then(kj::mv(begin)));
  constexpr size_t kRestoredAtOnce = 3;  // A disk serves several reads as fast as one.
  kj::Promise<void> turn = kj::READY_NOW;
  if (restores_.size() == kRestoredAtOnce) {
    turn = kj::mv(restores_.front());
    restores_.pop_front();
  }
  auto ended = kj::newPromiseAndFulfiller<void>();
  auto read = turn.then([this, shard, stored = std::move(stored.mapped())]() mutable {
    return ShardRecords(shard).Load(self_.host, *self_.options.records, std::move(stored),
                                    self_.options.replica.resident_bytes);
  });
  restores_.push_back(kj::mv(ended.promise));
  // Lets the next read begin, even if this one is cancelled.
  auto next = kj::defer([ended = kj::mv(ended.fulfiller)]() mutable { ended->fulfill(); });
  return OrEnd(read.then(kj::mv(begin)).attach(kj::mv(next)));
}

// ---- Writing

void WorkerDisk::Write(ShardId shard, const DiskWrite& write) {
  if (write.starts_over) EraseData(shard);
  Shard& state = At(shard);
  state.exists = true;
  state.logged = write.kind == DiskWrite::Kind::kEntry;
  const Receipt receipt{shard, state.erasures, write.number};
  if (state.logged) {
    ShardRecords(shard).WriteEntry(++last_sequence_, write, entries_);
    entry_receipts_.push_back(receipt);
    ++last_entry_;
  } else {
    ShardRecords(shard).WriteCheckpoint(++last_sequence_, write, changes_);
    checkpoint_receipts_.push_back(receipt);
    unwritten_image_bytes_ += write.images.bytes().size();
    gathered_image_bytes_ += write.images.bytes().size();
  }
  write_.RequestLast();
}

void WorkerDisk::Erase(ShardId shard) {
  unclaimed_.erase(shard);
  ++At(shard).erasures;
  EraseData(shard);
}

void WorkerDisk::EraseData(ShardId shard) {
  Shard& state = At(shard);
  if (!state.exists) return;
  state.exists = state.logged = false;
  ShardRecords(shard).EraseInLog(++last_sequence_, entries_);
  ShardRecords(shard).EraseCheckpoint(last_sequence_, changes_);
  write_.RequestLast();
}

void WorkerDisk::FlushToMeasure() {
  if (self_.options.log == nullptr) return;
  if (entries_.empty()) entries_.push_back('\0');  // A reader skips it as padding.
  write_.RequestLast();
}

void WorkerDisk::AppendEntries() {
  constexpr size_t kKeptBytesMax = 256 << 10;
  entries_.append(-entries_.size() % 8, '\0');  // The log takes whole words.
  auto flushed = self_.options.log->Append(self_.host, entries_);
  entries_.clear();
  if (entries_.capacity() > kKeptBytesMax) entries_.shrink_to_fit();
  self_.tasks.add(OrEnd(flushed.then([this, began = self_.Now(), last = last_entry_,
                                      receipts = std::exchange(entry_receipts_, {})] {
    last_flush_took_ = self_.Now() - began;
    self_.flushes.Note(last_flush_took_);
    Report(receipts);
    flushed_(last);
  })));
}

kj::Promise<void> WorkerDisk::WriteCheckpoints() {
  auto done = self_.options.records->Write(self_.host, std::exchange(changes_, {}));
  return OrEnd(done.then([this, receipts = std::exchange(checkpoint_receipts_, {}),
                          image_bytes = std::exchange(gathered_image_bytes_, 0)] {
    unwritten_image_bytes_ -= image_bytes;
    Report(receipts);
  }));
}

void WorkerDisk::Report(const std::vector<Receipt>& receipts) {
  const absl::Time now = self_.Now();
  for (const auto& [shard, erasures, number] : receipts) {
    if (shards_[shard].erasures == erasures) written_(now, shard, number);
  }
}

// ---- Reading

void WorkerDisk::Read(ShardId shard, DiskRead read, OnRead then) {
  const bool is_short = read.bytes_max == SIZE_MAX || read.usually_short;
  auto& waiting = (is_short ? short_reads_ : long_reads_).waiting;
  const auto place = read.urgent ? waiting.begin() : waiting.end();
  waiting.insert(place, {shard, std::move(read), kj::mv(then)});
  ++open_reads_;
  read_.RequestLast();
}

void WorkerDisk::BeginReads(ReadQueue& queue) {
  struct Job {
    ShardId shard;
    DiskRead read;
    ReadImages result = {};
    bool done = false;
  };
  for (; queue.free_threads > 0 && !queue.waiting.empty(); --queue.free_threads) {
    const auto jobs =
        std::make_shared<std::vector<Job>>();  // The other thread may outlive this one.
    std::vector<OnRead> callers;
    for (; !queue.waiting.empty() && jobs->size() < queue.at_once; queue.waiting.pop_front()) {
      WaitingRead& next = queue.waiting.front();
      jobs->push_back({next.shard, std::move(next.read)});
      callers.push_back(kj::mv(next.then));
    }
    auto done = OrEnd(self_.host.OffloadRead([jobs, records = self_.options.records] {
      size_t bytes = 0;
      for (Job& job : *jobs) {
        if (bytes >= kReadTripBytes) break;
        job.result = ShardRecords(job.shard).Read(*records, job.read);
        job.done = true;
        bytes += job.result.images.bytes().size();
      }
    }));
    const auto began = reads_began_.insert(reads_began_.end(), self_.Now() - self_.stalled);
    self_.tasks.add(done.then([this, &queue, jobs, began, callers = std::move(callers)]() mutable {
      reads_began_.erase(began);
      for (; !jobs->back().done; jobs->pop_back(), callers.pop_back()) {
        Job& left = jobs->back();
        queue.waiting.push_front({left.shard, std::move(left.read), kj::mv(callers.back())});
      }
      open_reads_ -= callers.size();
      size_t bytes = 0;
      for (const Job& job : *jobs) bytes += job.result.images.bytes().size();
      self_.memory.OnTaken(bytes);
      auto go_on = [this, &queue] {
        ++queue.free_threads;
        BeginReads(queue);
      };
      const absl::Duration pause = PauseAfterReads(self_.memory.budget(), bytes);
      if (&queue == &short_reads_ && pause > absl::ZeroDuration()) {
        self_.tasks.add(self_.host.timer().afterDelay(ToKj(pause)).then(kj::mv(go_on)));
      } else {
        go_on();
      }
      for (size_t i = 0; i < callers.size(); ++i) {
        KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { callers[i]((*jobs)[i].result); }))
          self_.host.log().Error("what was read from the disk could not be used",
                                 {{"error", Words(*e)}});
      }
    }));
  }
}

}  // namespace troupe
