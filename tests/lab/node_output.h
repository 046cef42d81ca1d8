// Helpers that read the output of programs and files, and the time limit for waiting.
#pragma once

#include <cstdio>
#include <fstream>
#include <iterator>
#include <string>

#include "absl/time/time.h"

namespace troupe {

inline const absl::Duration kLimit = TROUPE_TEST_SLOWDOWN * absl::Seconds(60);

// Runs a shell command. Returns all that it writes, and then its exit code, as "code 0".
inline std::string OutputOf(const std::string& command) {
  std::string out;
  std::FILE* pipe = popen(("(" + command + ") 2>&1; echo code $?").c_str(), "r");
  if (pipe == nullptr) return "cannot run " + command;
  char chunk[4096];
  while (const size_t got = std::fread(chunk, 1, sizeof chunk, pipe)) out.append(chunk, got);
  pclose(pipe);
  return out;
}

inline std::string TextOf(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

}  // namespace troupe
