// WaitGauge: measures one kind of wait, such as that for a node's answers, in rounds of equal
// length (docs/protocol.md P3.25).
//
// Does no I/O and reads no clock. Not thread-safe. The *typical* wait of a round is the one that
// was reached during a third of its time. Time counts, and not the number of waits: a node that
// stands still for 90 of each 100 ms gives one late answer and a hundred quick ones, but delays
// nine of ten calls.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/time/time.h"

namespace troupe {

class WaitGauge {
 public:
  // Notes a wait that has ended at `now`. It stands for the time since the previous one ended.
  void Add(absl::Time now, absl::Duration wait);
  // Makes the typical wait of the present round at least `wait`.
  void RaiseTo(absl::Duration wait) { least_ = std::max(least_.value_or(wait), wait); }
  void EndRound(absl::Time now);

  // The typical wait of the round that has just ended, or nothing if that round had no wait.
  std::optional<absl::Duration> last() const { return last_; }
  absl::Time measured() const { return measured_; }  // The end of the last round with a wait.

  // The next three leave out the rounds without a wait.
  // Returns the longer typical wait of the last two rounds.
  absl::Duration Lately() const { return std::max(Before(0), Before(1)); }
  // Returns the typical wait that a quarter of the last 16 rounds have reached.
  absl::Duration Often() const;
  // Returns the shortest of all waits in the last two rounds.
  absl::Duration Shortest() const { return std::min(shortest_[1], shortest_[2]); }

 private:
  // The waits whose lengths differ by less than a half. Both numbers are in microseconds.
  struct Bucket {
    double time = 0;
    double wait_by_time = 0;
  };

  absl::Duration Before(size_t rounds) const { return history_[rounds]; }
  std::optional<absl::Duration> Typical() const;

  std::array<Bucket, 56> buckets_ = {};  // Two for each power of two, up to four minutes.
  std::optional<absl::Duration> least_;
  int64_t added_micros_ = 0;  // When the previous wait has ended.
  std::optional<absl::Duration> last_;
  absl::Time measured_ = absl::InfinitePast();
  // Both begin with the newest round, which for `shortest_` is the present one.
  std::array<absl::Duration, 16> history_ = {};
  std::array<absl::Duration, 3> shortest_ = {absl::InfiniteDuration(), absl::InfiniteDuration(),
                                             absl::InfiniteDuration()};
};

}  // namespace troupe
