// The figures of `./dev bench field`. docs/performance.md says how each of them is measured.
//
// Each Add function registers what the nodes need for a figure. Each Measure function starts its
// own clusters, and adds its results to the report. Errors: exceptions.
#pragma once

#include <string>
#include <vector>

#include "bench/report.h"
#include "troupe/compute/program.h"

struct FieldSettings {
  int rounds = 5;
  std::string text;  // The file whose words are counted. If empty, the benchmark makes a text.
};

void AddBlobFetch(troupe::Program& program);
void MeasureBlob(const FieldSettings& settings, Report& report);

void AddEmptyTasks(troupe::Program& program);
void MeasureTasks(const FieldSettings& settings, Report& report);

void AddWordCount(troupe::Program& program);
void MeasureWordCount(const FieldSettings& settings, Report& report);

void AddSteps(troupe::Program& program);
void MeasureRecovery(const FieldSettings& settings, Report& report);
