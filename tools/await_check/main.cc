// check-awaits DUMP MESSAGES: prints an error for each statement with co_await that g++ has
// miscompiled, and for each coroutine that lacks a co_return, and fails if there is one. MESSAGES
// has the compiler's warnings. The script cc1plus runs this program after each compilation.
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <map>
#include <set>

#include "dump.h"
#include "flow.h"
#include "statements.h"

namespace troupe::await_check {
namespace {

struct Source {
  Source(const std::string& file, const char* messages) {
    std::ifstream warnings(messages);
    for (std::string line; std::getline(warnings, line);) {
      const size_t name = line.find(file + ':');
      if (name == std::string::npos || line.find("-Wswitch") == std::string::npos) continue;
      // Warnings such as -Wswitch-default are also about a switch that has all values of its enum.
      if (line.find("-Wswitch-") != std::string::npos) continue;
      incomplete_switches.insert(std::atoi(&line[name + file.size() + 1]));
    }
    std::ifstream in(file);
    int number = 1;
    for (std::string line; std::getline(in, line); text += line + '\n', ++number) {
      if (line.starts_with("#if") || line.starts_with("#el") || line.starts_with("#endif")) {
        directives.insert(number);
      }
    }
    directives.insert({0, number});
    findings = CheckStatements(text);
  }

  // Returns false if `line` is outside the coroutine, or in a branch of #if that has given it no
  // code.
  bool IsCompiled(int line, const Coroutine& coroutine) const {
    if (line < *coroutine.lines.begin() || line > *coroutine.lines.rbegin()) return false;
    const auto end = directives.upper_bound(line);
    return end == directives.end() || *coroutine.lines.lower_bound(*std::prev(end)) < *end;
  }

  std::string text;
  std::set<int> directives;
  std::set<int> incomplete_switches;
  std::vector<Finding> findings;
};

}  // namespace
}  // namespace troupe::await_check

int main(int argc, char** argv) {
  using namespace troupe::await_check;
  std::ifstream dump(argc == 3 ? argv[1] : "");
  if (!dump) {
    std::cerr << "usage: check-awaits DUMP MESSAGES\n";
    return 2;
  }
  std::map<std::string, Source> sources;
  std::set<std::pair<std::string, Finding>> errors;
  std::set<std::pair<std::string, int>> open_ends;
  for (const Coroutine& coroutine : ReadCoroutines(dump)) {
    const Source& source =
        sources.try_emplace(coroutine.file, coroutine.file, argv[2]).first->second;
    if (CanEndWithoutResult(coroutine, source.text, source.incomplete_switches)) {
      open_ends.emplace(coroutine.file, coroutine.last_line);
    }
    for (const Finding& finding : coroutine.findings) errors.emplace(coroutine.file, finding);
    for (const Finding& finding : source.findings) {
      if (source.IsCompiled(finding.line, coroutine)) errors.emplace(coroutine.file, finding);
    }
  }
  for (const auto& [file, line] : open_ends) {
    std::cerr << file << ':' << line
              << ": error: this coroutine has a result, but can reach its end without co_return. "
                 "End each path with `co_return value;` or with an error.\n";
  }
  for (const auto& [file, finding] : errors) {
    std::cerr << file << ':' << finding.line << ": error: " << finding.message << ".\n";
  }
  if (errors.empty()) return open_ends.empty() ? 0 : 1;
  std::cerr << "note: This is valid C++, but troupe rejects what g++ would miscompile. Debian's "
               "clang++-16 and clang++-19 compile it correctly.\n";
  return 1;
}
