// ResponseTimes: how long copies on other nodes take to answer. By these times, a primary decides
// how long it waits for an answer before it sends a message again, or treats the copy as silent.
//
// Does no I/O and reads no clock. Not thread-safe. One per worker, shared by its shards, so that
// all of them know what one shard learns about a busy node. With a fixed time limit, a node that is
// merely busy would count as silent. Its copies would be removed from the in-sync copies and would
// have to get their shards' data again, which would make the node even busier.
#pragma once

#include <map>

#include "absl/time/time.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

class ResponseTimes {
 public:
  // Notes that `from` has answered a message, and how long that took.
  void OnAnswer(absl::Time now, CopyId from, absl::Duration took);
  // Notes that `copy` was treated as silent. If it answers after all, that was a false alarm, and
  // the next limit is twice as long.
  void OnGivenUp(CopyId copy);
  // Must be called when the copy no longer exists.
  void Forget(CopyId copy) { times_.erase(copy); }
  // Returns how long to wait for an answer of `copy`: `least`, or longer if the copy has been slow
  // lately.
  absl::Duration Limit(absl::Time now, CopyId copy, absl::Duration least) const;
  // Returns how long the slowest answer of `copy` in the last 5 to 10 s has taken.
  absl::Duration Slowest(CopyId copy) const;

 private:
  struct Times {
    absl::Time window_began = absl::InfinitePast();
    absl::Duration slowest;         // The slowest answer since window_began.
    absl::Duration slowest_before;  // The slowest answer in the previous window.
    bool given_up = false;
    int false_alarms = 0;
    absl::Time last_alarm = absl::InfinitePast();
  };
  std::map<CopyId, Times> times_;
};

}  // namespace troupe
