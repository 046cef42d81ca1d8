// PeersBench: runs the same work in troupe and in CAF or Redis, and compares them.
// docs/performance.md describes the rows.
#pragma once

#include "report.h"
#include "settings.h"

void RunPeersBench(const BenchSettings& settings, Report& report);
