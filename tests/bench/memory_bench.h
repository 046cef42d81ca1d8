// MemoryBench: measures how much memory an actor needs while active, while idle, and for a
// reminder.
#pragma once

#include "report.h"
#include "settings.h"

void RunMemoryBench(const BenchSettings& settings, Report& report);
