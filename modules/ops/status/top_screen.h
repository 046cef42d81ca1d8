// ToScreen(): writes the figures of a cluster for a terminal, as `troupe top` shows them.
//
// Pure function. No line is longer than the screen is wide: tables leave out their last columns,
// and other lines are cut or wrapped. Colours only repeat what the words say.
#pragma once

#include <cstddef>
#include <string>

#include "absl/time/time.h"
#include "troupe/ops/status/call_rates.h"
#include "troupe/ops/status/cluster_log.h"
#include "troupe/ops/status/status_report.h"

namespace troupe {

struct Screen {
  size_t columns = 80;
  size_t rows = 24;
  Paint paint = Paint::kPlain;
};

// `now` is a time by Clock::Now(), as in the events of `log`.
std::string ToScreen(const StatusReport& report, const CallRates& rates, const ClusterLog& log,
                     absl::Time now, const Screen& screen);

}  // namespace troupe
