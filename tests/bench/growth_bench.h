// GrowthBench: measures whether the cost of one item stays the same when the number of items grows
// from 10 to 100,000. The items are calls, one-way calls, watchers, subscribers, children, actors
// and callers. Also measures the cost of a call in clusters with more and more shards and nodes.
#pragma once

#include "report.h"
#include "settings.h"

void RunGrowthBench(const BenchSettings& settings, Report& report);
