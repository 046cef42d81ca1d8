// ClockAgreement: decides what the cluster's time is, from this node's wall clock and the clocks of
// the other nodes (docs/protocol.md P9).
//
// The time that a majority of the clocks shows prevails. While there is no majority, a node keeps
// the time that it has, which goes on by its monotonic clock. Only a node that is the whole cluster
// follows its own clock through a jump, and after a large one it *holds expiry*: no actors expire
// until an operator confirms the time.
//
// Pure; not thread-safe. Each time of day is an *offset*: its distance from this node's monotonic
// clock. So a reading stays valid while time passes.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/runtime/cluster_clock.h"

namespace troupe {

// Clocks that differ by no more than this agree. `troupe status` names a node that is further off.
inline constexpr absl::Duration kClocksAgreeWithin = absl::Seconds(10);
// Without a majority, a larger jump holds expiry.
inline constexpr absl::Duration kUnconfirmedJumpMax = absl::Hours(24);
// A step forwards across a restart holds expiry only above this limit, because it may just be the
// time for which the node was down.
inline constexpr absl::Duration kUnconfirmedDowntimeMax = absl::Hours(30 * 24);

// What one node knows about the time.
struct ClockReading {
  absl::Duration own;                       // Its wall clock.
  std::optional<absl::Duration> time = {};  // Its cluster time. Not set while it starts.
  bool agreed = false;                      // A majority has shown `time`. If not, it is a guess.
  // The last time that it had no reason to doubt. While it starts, this comes from its disk.
  std::optional<absl::Duration> trusted = {};
  bool held = false;  // It holds expiry, because `time` is far from `trusted`.
  // Each of these offsets may be too low by this much, which is how long the answer took.
  absl::Duration round_trip = {};
};

// One of the nodes whose clocks count.
struct ClockWitness {
  std::string name;
  bool votes = false;
  bool down = false;
};

class ClockAgreement {
 public:
  // The clocks must keep a new time for `patience` before the cluster's time jumps to it. A node
  // that starts among clocks that disagree waits up to `start_wait` for the clocks that have not
  // answered.
  ClockAgreement(std::string self, absl::Duration patience, absl::Duration start_wait)
      : self_(std::move(self)), patience_(patience), start_wait_(start_wait) {}

  // Takes what an earlier process of this node has stored. Call it before the first Step().
  void Restore(absl::Duration trusted, bool held);
  void SetWitnesses(std::vector<ClockWitness> witnesses);  // They may include this node.
  const std::vector<ClockWitness>& witnesses() const { return witnesses_; }
  void OnReading(const std::string& node, const ClockReading& reading);
  void OnNoReading(const std::string& node) { readings_.erase(node); }
  bool HasReadingOf(const std::string& node) const { return readings_.contains(node); }

  // Decides again. `now` is the monotonic time, and `own` this node's wall clock. Call it after
  // each of the functions above, and about once a second.
  void Step(absl::Time now, absl::Duration own);
  // An operator says that the present time is right. Returns false if expiry was not held.
  bool Confirm();

  bool has_time() const { return mine_.time.has_value(); }
  const ClockReading& mine() const { return mine_; }
  ClockSetting setting() const;
  // Says what is wrong, as a sentence about this node without a full stop. Empty if nothing is.
  std::string Trouble() const;

 private:
  using Offsets = std::vector<absl::Duration>;
  enum class Grounds : uint8_t { kMajority, kOwnClock };
  enum class Times : uint8_t { kAll, kAgreed };

  bool IsAlone() const { return witnesses_.size() == 1 && witnesses_.front().name == self_; }
  absl::Duration Estimate(const ClockReading& reading, absl::Duration offset) const;
  Offsets Clocks() const;  // Of all witnesses that have answered.
  Offsets TimesOfOthers(Times which) const;
  std::optional<absl::Duration> MajorityOf(const Offsets& offsets) const;
  absl::Duration PreferOwn(absl::Duration offset) const;
  bool MayGuess(absl::Time now);
  void Guess();
  void Follow(absl::Time now, absl::Duration target, Grounds grounds);
  void Take(absl::Duration time, Grounds grounds);

  const std::string self_;
  const absl::Duration patience_;
  const absl::Duration start_wait_;
  std::vector<ClockWitness> witnesses_;
  std::map<std::string, ClockReading> readings_;  // Of the other witnesses.
  ClockReading mine_;
  absl::Time guess_at_ = absl::InfiniteFuture();
  struct Jump {
    absl::Duration to;
    absl::Time since;
  };
  std::optional<Jump> jump_;  // Set while the clocks show another time, but not yet for long.
};

}  // namespace troupe
