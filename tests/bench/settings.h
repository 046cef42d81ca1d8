// BenchSettings: the settings from the command line.
#pragma once

#include <cstdint>
#include <string>

// With kQuick, the benchmarks only show that they work; their figures mean nothing.
enum class Length { kFull, kQuick };

struct BenchSettings {
  Length length = Length::kFull;
  bool rewrite = false;  // If true, the benchmark `instructions` stores its counts.
  int rounds = 3;        // Of each row of `instructions`.
  std::string profiles;  // If not empty, the folder in which `instructions` keeps its profiles.
  int kills = 50;
  uint64_t actors = 10'000'000;  // Of the benchmark `state`.
  std::string only;       // Some benchmarks measure only the results with this in their name.
  uint64_t seed = 0;      // The random seed that decides which nodes are killed, and when.
  std::string programs;   // The folder with the compiled programs.
  std::string directory;  // A directory for logs, which is removed at the end.
};
