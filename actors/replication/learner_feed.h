// LearnerFeed: the snapshot that brings one learner up to date, sent in chunks.
//
// Does no I/O and reads no clock. The snapshot shows all actors as they were after one batch, while
// later batches change them. It is made as it is sent, by a scan of the primary's store or disk, so
// its memory does not depend on the size of the shard. Up to kWindow chunks are under way at a
// time.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/disk_write.h"

namespace troupe {

class LearnerFeed {
 public:
  // The snapshot has the actors and tombstones in `ranges`, which are sorted and do not overlap.
  // `view` shows `store` as it is now. `request` identifies the snapshot: it is the number of the
  // ReportRequest with which the primary asked the learner what data it already has.
  LearnerFeed(const ActorStore& store, uint64_t request, std::shared_ptr<ActorStore::View> view,
              std::vector<IdRange> ranges);

  bool HasUnsent() const { return sent_ < window_.size() || (HasRoom() && !WantsRead()); }
  // Returns true if the next chunk must come from the disk. The caller then performs NextRead(),
  // and passes the result to OnRead().
  bool WantsRead() const { return view_->disk() && !ranges_.empty() && !page_; }
  DiskRead NextRead() const;
  void OnRead(const ReadImages& read);
  // Returns the next chunks to send, about `bytes` in total. Returns at least one if HasUnsent().
  std::vector<Snapshot> Collect(absl::Time now, const ActorStore& store, size_t bytes);
  // Notes that the learner has every chunk below `next_chunk`. Returns false if this was known
  // before.
  bool Acknowledge(uint32_t next_chunk);
  // Makes Collect() return all unacknowledged chunks again.
  void Rewind() { sent_ = 0; }

  uint64_t request() const { return request_; }
  uint64_t seq() const { return view_->batch().seq; }
  bool waiting() const { return sent_ > 0; }  // True while a sent chunk is unacknowledged.

 private:
  static constexpr size_t kWindow = 4;

  class Chunk;
  // The images that one read has brought: all that the disk has in ranges_ before `end`.
  struct Page {
    Updates images;
    ActorId end;
    Updates::Iterator next = images.begin();  // The first that is in no chunk yet.
  };

  bool HasRoom() const { return !complete_ && window_.size() < kWindow; }
  size_t RangesPerRead() const;
  void AddChunk(absl::Time now, const ActorStore& store);
  void AddRange(absl::Time now, const ActorStore& store, const IdRange& range, Chunk& chunk);
  bool AddImagesBefore(ActorView end, Chunk& chunk);

  uint64_t request_;
  std::shared_ptr<ActorStore::View> view_;
  std::deque<IdRange> ranges_;  // What is in no chunk yet.
  // Noted at the start, because the store may drop them meanwhile.
  std::map<ActorId, Version> tombstones_;
  std::optional<Page> page_;
  // Chunks that are not acknowledged yet. The first has the number acknowledged_.
  std::deque<Snapshot> window_;
  size_t sent_ = 0;  // How many chunks of window_ have been sent.
  uint32_t acknowledged_ = 0;
  bool complete_ = false;  // The last chunk is in window_ or acknowledged.
};

}  // namespace troupe
