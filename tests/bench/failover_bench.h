// FailoverBench: kills random nodes under load, and measures how long callers wait each time.
#pragma once

#include "report.h"
#include "settings.h"

void RunFailoverBench(const BenchSettings& settings, Report& report);
