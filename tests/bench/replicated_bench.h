// ReplicatedBench: measures calls that change an actor whose state is copied to three nodes.
// Compares them with echo calls, which change nothing.
#pragma once

#include "report.h"
#include "settings.h"

void RunReplicatedBench(const BenchSettings& settings, Report& report);
