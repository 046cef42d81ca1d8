#include "troupe/actors/replication/wait_gauge.h"

#include <bit>
#include <functional>
#include <utility>

namespace troupe {
namespace {

// The first wait after an idle time stands for no more than this, or than its own length.
constexpr int64_t kIdleMicrosMax = 100'000;

size_t BucketOfWait(uint64_t micros) {
  if (micros < 2) return 0;
  const auto power = static_cast<size_t>(std::bit_width(micros)) - 1;
  return 2 * power + (micros >> (power - 1) & 1);
}

}  // namespace

void WaitGauge::Add(absl::Time now, absl::Duration wait) {
  const int64_t micros = std::max<int64_t>(absl::ToInt64Microseconds(wait), 0);
  const int64_t ended = absl::ToUnixMicros(now);
  const auto time = static_cast<double>(std::clamp<int64_t>(
      ended - std::exchange(added_micros_, ended), 1, std::max(micros, kIdleMicrosMax)));
  Bucket& bucket =
      buckets_[std::min(BucketOfWait(static_cast<uint64_t>(micros)), buckets_.size() - 1)];
  bucket.time += time;
  bucket.wait_by_time += time * static_cast<double>(micros);
  shortest_[0] = std::min(shortest_[0], wait);
}

std::optional<absl::Duration> WaitGauge::Typical() const {
  double all = 0, longer = 0;
  for (const Bucket& bucket : buckets_) all += bucket.time;
  if (all == 0) return std::nullopt;
  auto bucket = buckets_.rbegin();
  while (3 * (longer += bucket->time) < all) ++bucket;
  return absl::Microseconds(static_cast<int64_t>(bucket->wait_by_time / bucket->time));
}

void WaitGauge::EndRound(absl::Time now) {
  last_ = std::max(Typical(), std::exchange(least_, std::nullopt));
  if (!last_) return;
  buckets_ = {};
  measured_ = now;
  std::shift_right(history_.begin(), history_.end(), 1);
  history_[0] = *last_;
  shortest_ = {absl::InfiniteDuration(), shortest_[0], shortest_[1]};
}

absl::Duration WaitGauge::Often() const {
  auto waits = history_;
  const size_t quarter = waits.size() / 4 - 1;
  std::ranges::nth_element(waits, waits.begin() + quarter, std::greater());
  return waits[quarter];
}

}  // namespace troupe
