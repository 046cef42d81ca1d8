// WakeWindow: work that is due together keeps the worker busy, but builds no long queue.
#include "troupe/actors/shard/wake_window.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <vector>

namespace troupe {
namespace {

// A worker whose shards have no end of wakes. It runs them one after the other.
struct FloodedWorker {
  absl::Duration work;  // For each wake.
  absl::Duration path;  // From the end of that work until the replicas have the change.

  // Returns the longest time for which a call would have waited for the worker.
  absl::Duration Run(absl::Duration time) {
    absl::Duration longest;
    for (const absl::Time end = now + time; now < end; now += absl::Milliseconds(10)) {
      for (; !open.empty() && open.front().first <= now; open.pop_front()) {
        window.OnSafe(open.front().first, open.front().second, StorageMedium::kDisk);
        window.End(open.front().second);
      }
      for (ShardId shard = 0; shard < woken.size(); ++shard) Tick(shard);
      longest = std::max(longest, free - now);
    }
    return longest;
  }
  void Tick(ShardId shard) {
    for (size_t left = window.Allow(now, absl::ToUnixNanos(now), shard, last[shard]); left > 0;
         --left) {
      const WakeWindow::Wake wake = window.Begin(now, shard);
      last[shard] = now;
      if (shard < stuck_shards) continue;
      free = std::max(free, now) + work;
      open.emplace_back(free + path, wake);
      ++woken[shard];
      busy += work;
    }
  }

  ShardId stuck_shards = 0;
  WakeWindow window = {};
  absl::Time now = absl::UnixEpoch(), free = now;
  absl::Duration busy = {};
  std::deque<std::pair<absl::Time, WakeWindow::Wake>> open = {};
  std::vector<int> woken = std::vector<int>(20);
  std::vector<absl::Time> last = std::vector<absl::Time>(20, now);
};

TEST(WakeWindow, KeepsTheQueueShortAndTheWorkerBusyWhateverAWakeCosts) {
  for (const int micros : {100, 1000, 5000}) {
    for (const int path_ms : {1, 60}) {
      FloodedWorker worker{absl::Microseconds(micros), absl::Milliseconds(path_ms)};
      EXPECT_LT(worker.Run(absl::Seconds(20)), absl::Milliseconds(90)) << micros << " " << path_ms;
      EXPECT_GT(worker.busy, absl::Seconds(14)) << micros << " " << path_ms;
    }
  }
}

TEST(WakeWindow, IsNotWidenedByWakesWithoutAChangeWhileOthersAreLate) {
  WakeWindow window;
  absl::Time now = absl::UnixEpoch();
  size_t allowed = 0;
  for (int tick = 0; tick < 30; ++tick, now += absl::Milliseconds(50)) {
    allowed = window.Allow(now, tick, 0, now);
    std::vector<WakeWindow::Wake> wakes(allowed);
    for (auto& wake : wakes) wake = window.Begin(now, 0);
    window.OnSafe(now + absl::Milliseconds(tick == 0 ? 1 : 40), wakes[0], StorageMedium::kDisk);
    for (size_t i = 1; i < wakes.size(); ++i) window.OnSafeAtOnce(now, wakes[i]);
    for (const auto& wake : wakes) window.End(wake);
  }
  EXPECT_EQ(allowed, 8u);
}

TEST(WakeWindow, LetsTheShardsTakeTurns) {
  FloodedWorker worker{absl::Microseconds(500), absl::Milliseconds(1)};
  worker.Run(absl::Seconds(20));
  const auto [fewest, most] = std::ranges::minmax(worker.woken);
  EXPECT_GT(fewest, most / 3);
}

TEST(WakeWindow, DoesNotStayShutWhenTheReplicasHaveBecomeSlower) {
  FloodedWorker worker{absl::Microseconds(500), absl::Milliseconds(1)};
  worker.Run(absl::Seconds(2));
  worker.path = absl::Milliseconds(50);
  worker.Run(absl::Seconds(10));
  worker.busy = {};
  worker.Run(absl::Seconds(10));
  EXPECT_GT(worker.busy, absl::Seconds(3));
}

TEST(WakeWindow, IsNotKeptByTheWakesOfAShardThatIsStuck) {
  FloodedWorker worker{absl::Microseconds(500), absl::Milliseconds(1), 1};
  worker.Run(absl::Seconds(20));
  EXPECT_GT(worker.busy, absl::Seconds(2));
}

}  // namespace
}  // namespace troupe
