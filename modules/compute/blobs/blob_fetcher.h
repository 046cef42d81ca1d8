// BlobFetcher: gets the replicas that this node should have, and replaces its damaged replicas.
//
// Works in the background, on a few blobs at a time, and at a bounded rate. For the compute thread.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "troupe/compute/blobs/blob_access.h"

namespace troupe {

class BlobFetcher {
 public:
  // Calls `on_fetched` for each new replica. `access` must be that of a node, and outlive this
  // object.
  BlobFetcher(BlobAccess& access, std::function<void(Id128)> on_fetched);
  ~BlobFetcher() noexcept {}

  // Answers another node that offers its replica of a blob. If this node lacks the blob, schedules
  // a download.
  BlobAnswer Consider(const BlobOffer& offer);
  // Plans to read this node's replica, and to replace it if it is damaged.
  void Check(Id128 id);

 private:
  void StartWorker();
  Task<void> Work();
  Task<void> Fetch(BlobInfo info, absl::Time read_at);
  Task<void> Examine(Id128 id);
  kj::Promise<void> Pace(uint64_t bytes);

  BlobAccess& access_;
  const std::function<void(Id128)> on_fetched_;
  std::deque<std::pair<BlobInfo, absl::Time>> fetches_;  // With the time of the last read.
  std::set<Id128> fetching_;                             // Waiting in `fetches_`, or under way.
  std::deque<Id128> checks_;                             // At most one entry for each replica.
  int workers_ = 0;
  absl::Time paced_until_ = absl::InfinitePast();
  // Until this time, the fetcher refuses blobs of `full_bytes_` or more. That is the size of the
  // last blob for which the store had no room.
  absl::Time full_until_ = absl::InfinitePast();
  uint64_t full_bytes_ = 0;
  Tasks tasks_;
};

}  // namespace troupe
