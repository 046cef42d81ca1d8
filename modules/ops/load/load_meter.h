// LoadMeter: measures how much time a worker spends on each of its shards (docs/protocol.md P3.23).
//
// The time from the beginning of a turn counts for the turn's shard, until a turn of another shard
// begins or the event loop has run all its work. So the time includes calls between the actors of
// the shard, and the encoding of their state and answers. A turn does not read the clock for the
// meter, and the meter has no timer: an idle worker does nothing for it.
//
// Used on the worker's event loop only.
#pragma once

#include <limits>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/runtime/clock.h"
#include "troupe/runtime/deferred.h"
#include "troupe/runtime/ids.h"

namespace troupe {

// The time that a worker has spent on its shards since the previous measurement.
struct LoadMeasurement {
  absl::Duration length;
  std::vector<absl::Duration> spent;  // Indexed by shard. Missing shards have taken no time.
};

// The usual length of a measurement. A measurement is longer if the worker is idle at its end.
inline constexpr absl::Duration kLoadPeriod = absl::Seconds(2);

class LoadMeter {
 public:
  using Receiver = kj::Function<void(absl::Time now, const LoadMeasurement& measured)>;

  // `clock` outlives the meter.
  LoadMeter(Clock& clock, Receiver receiver);
  KJ_DISALLOW_COPY(LoadMeter);

  // Called when an actor of `shard` begins a turn.
  void OnTurn(ShardId shard, absl::Time now) {
    if (shard != current_) SwitchTo(shard, now);
  }
  // Passes the measurement to the receiver if kLoadPeriod is over, and begins the next measurement.
  void ReportIfDue(absl::Time now);

 private:
  static constexpr ShardId kNoShard = std::numeric_limits<ShardId>::max();

  void SwitchTo(ShardId shard, absl::Time now);
  void OnLoopIdle();

  Clock& clock_;
  Deferred on_idle_{[this] { OnLoopIdle(); }};
  Receiver receiver_;
  ShardId current_ = kNoShard;  // The shard for which the time since `since_` counts.
  absl::Time since_;
  absl::Time period_began_;
  std::vector<absl::Duration> spent_;  // Indexed by shard.
};

}  // namespace troupe
