// The methods by which actors watch each other. watches.capnp has their parameters.
#pragma once

#include "troupe/actors/calls/part_method.h"
#include "troupe/watches/watches.capnp.h"
#include "troupe/watches/watches.h"

namespace troupe {

// "I watch you" and "I no longer watch you", with WatchParams.
inline constexpr uint16_t kWatchMethod = PartMethod(Watches::kTable, 0, kRecorded | kReturns);
inline constexpr uint16_t kUnwatchMethod = PartMethod(Watches::kTable, 1, kRecorded);
// "I have ended", with NoticeParams. Has no effect unless it names a watch by its id, which nobody
// can guess.
inline constexpr uint16_t kNoticeMethod = PartMethod(Watches::kTable, 2, kRecorded | kForClients);

}  // namespace troupe
