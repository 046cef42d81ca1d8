#include "troupe/actors/node/shard_disk.h"

#include "troupe/runtime/exception_words.h"

namespace troupe {

void ShardDisk::Restore(kj::Function<uint64_t()> lineage, kj::Function<void(RestoredCopy)> done) {
  restoring_ = true;
  auto finish = [this, done = kj::mv(done)](RestoredCopy restored) mutable {
    restoring_ = false;
    done(std::move(restored));
  };
  auto judge = [this, lineage = kj::mv(lineage),
                finish = kj::mv(finish)](RestoredCopy&& restored) mutable -> kj::Promise<void> {
    if (restored.lineage == lineage() || restored.lineage == 0) {
      finish(std::move(restored));
      return kj::READY_NOW;
    }
    // The shard has lost its state and was started again empty after these data were written to
    // disk. Delete the data (P3.1).
    return journal_->Erase().then([finish = kj::mv(finish)]() mutable { finish(RestoredCopy()); });
  };
  tasks_.add(worker_.ReadInTurn(
      [this, judge = kj::mv(judge)]() mutable { return journal_->Load().then(kj::mv(judge)); }));
}

void ShardDisk::taskFailed(kj::Exception&& exception) { worker_.OnDiskFailure(Words(exception)); }

}  // namespace troupe
