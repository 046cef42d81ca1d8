// WakeWindow: decides how many wakes a worker may begin, so that work which falls due together
// gives way to callers (docs/protocol.md P6.34).
//
// A wake passes through the same queues as a call: for the disk, for the event loop and for the
// replicas. So a wake that takes longer than the fastest ones shows how long callers wait. The
// *window* is the number of wakes that may be open. It shrinks while that delay is above a target,
// and grows otherwise. The shards of the worker take turns at it.
//
// Does no I/O and reads no clock. Not thread-safe.
// Source: Shalunov and others, "Low Extra Delay Background Transport (LEDBAT)", RFC 6817.
#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/time/time.h"
#include "troupe/actors/state/memory_budget.h"
#include "troupe/runtime/ids.h"

namespace troupe {

class WakeWindow {
 public:
  // Returns how many wakes the shard may begin. The shards that ask in one `tick` should do so in
  // the order of their ids. `last` is the time at which this shard was last allowed any.
  size_t Allow(absl::Time now, int64_t tick, ShardId shard, absl::Time last);

  struct Wake {
    absl::Time began;
    uint64_t period;
  };
  Wake Begin(absl::Time now, ShardId shard);
  void OnSafe(absl::Time now, const Wake& wake, StorageMedium medium);  // Measures its delay.
  // Like OnSafe(), for a wake that had no change to wait for. It has passed fewer queues than a
  // call, so it counts only while there are no other wakes.
  void OnSafeAtOnce(absl::Time now, const Wake& wake);
  void End(const Wake& wake);  // Must be called once for each wake, also for one that is dropped.

 private:
  static constexpr double kFirstSize = 8;
  size_t Room() const;
  void Measure(absl::Time now, const Wake& wake, StorageMedium medium);

  double size_ = kFirstSize;
  struct Path {
    absl::Duration fastest = absl::InfiniteDuration();  // A wake that has waited in no queue.
    // Since when all wakes were late although the window was smallest, and the fastest of these.
    absl::Time late_since = absl::InfiniteFuture();
    absl::Duration fastest_late = absl::InfiniteDuration();
  };
  Path paths_[2];  // For each StorageMedium.
  absl::Time last_wake_ = absl::InfinitePast();
  absl::Time last_safe_ = absl::InfinitePast();  // The last call of OnSafe().
  absl::Time last_full_ = absl::InfinitePast();

  // Only the wakes of this period and the one before count, because older ones are stuck.
  uint64_t period_ = 0;
  absl::Time period_ends_ = absl::InfinitePast();
  size_t open_now_ = 0, open_before_ = 0;

  int64_t tick_ = 0;
  ShardId first_shard_ = 0;  // Those before it have had their turn.
  bool later_shard_waits_ = false;
  bool has_extra_ = true;  // In this tick, no shard has had a wake out of turn yet.
};

}  // namespace troupe
