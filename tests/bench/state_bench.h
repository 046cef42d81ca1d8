// StateBench: fills three small nodes with more durable actors than fit into their memory, and
// measures memory, cold calls, starts and returns as the number grows.
#pragma once

#include "report.h"
#include "settings.h"

void RunStateBench(const BenchSettings& settings, Report& report);
