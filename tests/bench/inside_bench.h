// InsideBench: measures changes of a large state, large calls, and idle nodes.
#pragma once

#include "report.h"
#include "settings.h"

void RunInsideBench(const BenchSettings& settings, Report& report);
