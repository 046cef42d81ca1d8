#include "troupe/ops/load/load_meter.h"

#include <utility>

namespace troupe {

LoadMeter::LoadMeter(Clock& clock, Receiver receiver)
    : clock_(clock), receiver_(kj::mv(receiver)), period_began_(clock.Now()) {}

void LoadMeter::SwitchTo(ShardId shard, absl::Time now) {
  if (current_ == kNoShard) {
    on_idle_.RequestLast();
  } else {
    if (current_ >= spent_.size()) spent_.resize(current_ + 1);
    spent_[current_] += now - since_;
  }
  current_ = shard;
  since_ = now;
}

void LoadMeter::OnLoopIdle() {
  const absl::Time now = clock_.Now();
  SwitchTo(kNoShard, now);
  ReportIfDue(now);
}

void LoadMeter::ReportIfDue(absl::Time now) {
  if (now < period_began_ + kLoadPeriod) return;
  receiver_(now, {now - std::exchange(period_began_, now), std::exchange(spent_, {})});
}

}  // namespace troupe
