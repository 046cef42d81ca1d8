// BusyFailover: measures how long callers wait when a busy cluster loses a node and gets it back.
// First a node is killed and restarted. Then another node leaves the cluster (after SIGTERM) and is
// restarted.
#pragma once

#include "report.h"
#include "settings.h"

void RunBusyFailover(const BenchSettings& settings, Report& report);
