// InstructionsBench: counts the instructions that three nodes and a client together run for each
// operation, and compares them with the counts in instructions.txt. docs/targets.md explains the
// rows.
//
// Unlike times, the counts hardly depend on how busy the machine is (counted_cluster.h). They do
// depend on the compiler and the libraries, and leave out the work of the kernel.
#pragma once

#include "report.h"
#include "settings.h"

void RunInstructionsBench(const BenchSettings& settings, Report& report);
