// GrowthBench: measures whether the cost of one item stays the same when the number of items grows
// from 10 to 100,000. The items are calls, told calls, watchers, subscribers, children, actors and
// callers.
#pragma once

#include "report.h"
#include "settings.h"

void RunGrowthBench(const BenchSettings& settings, Report& report);
