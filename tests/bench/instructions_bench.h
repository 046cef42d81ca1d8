// InstructionsBench: counts the instructions that a worker runs for each operation of the
// hottest paths, and compares them with the counts in instructions.txt.
//
// The node runs under `valgrind --tool=callgrind`. Unlike times, the counts hardly depend on how
// busy the machine is. They do depend on the compiler and the libraries.
#pragma once

#include "report.h"
#include "settings.h"

void RunInstructionsBench(const BenchSettings& settings, Report& report);
