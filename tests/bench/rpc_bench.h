// RpcBench: compares the speed of troupe calls between two processes with that of plain Cap'n Proto
// calls and of a raw TCP echo.
#pragma once

#include "report.h"
#include "settings.h"

void RunRpcBench(const BenchSettings& settings, Report& report);
