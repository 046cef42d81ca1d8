// InsideBench: measures calls between actors, changes of a large state, large calls, and idle
// nodes. PeersBench measures the same calls beside CAF, Erlang, gRPC and Redis.
#pragma once

#include "report.h"
#include "settings.h"

void RunInsideBench(const BenchSettings& settings, Report& report);
void RunPeersBench(const BenchSettings& settings, Report& report);
