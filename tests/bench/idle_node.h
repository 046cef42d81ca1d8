// IdleNode: measures the memory and the processor time that a node needs in a cluster of twelve
// nodes without calls.
#pragma once

#include "report.h"
#include "settings.h"

void MeasureIdleNode(const BenchSettings& settings, Report& report);
