// ScaleOutBench: measures how long callers wait while a cluster grows from three nodes to six and
// shrinks to three again. Also measures how many more calls six nodes answer than three.
#pragma once

#include "report.h"
#include "settings.h"

void RunScaleOutBench(const BenchSettings& settings, Report& report);
