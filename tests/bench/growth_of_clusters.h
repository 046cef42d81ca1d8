// The second part of the benchmark `growth`: measures the cost of a call, and the cost of doing
// nothing, in clusters with more and more shards and nodes.
#pragma once

#include "report.h"
#include "settings.h"

void MeasureGrowingClusters(const BenchSettings& settings, Report& report);
