// What a program gets that adds troupe to itself: calls from its threads, and workflows.
#pragma once

#include "report.h"
#include "settings.h"

void RunThreadsBench(const BenchSettings& settings, Report& report);
void RunWorkflowsBench(const BenchSettings& settings, Report& report);
