// check-awaits DUMP: prints an error for each statement with co_await that g++ has miscompiled, and
// fails if there is one. The script cc1plus runs it after each compilation.
#include <fstream>
#include <iostream>
#include <map>
#include <set>

#include "dump.h"
#include "statements.h"

namespace troupe::await_check {
namespace {

struct Source {
  explicit Source(const std::string& file) {
    std::ifstream in(file);
    std::string text;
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

  std::set<int> directives;
  std::vector<Finding> findings;
};

}  // namespace
}  // namespace troupe::await_check

int main(int argc, char** argv) {
  using namespace troupe::await_check;
  std::ifstream dump(argc == 2 ? argv[1] : "");
  if (!dump) {
    std::cerr << "usage: check-awaits DUMP\n";
    return 2;
  }
  std::map<std::string, Source> sources;
  std::set<std::pair<std::string, Finding>> errors;
  for (const Coroutine& coroutine : ReadCoroutines(dump)) {
    const Source& source = sources.try_emplace(coroutine.file, coroutine.file).first->second;
    for (const Finding& finding : coroutine.findings) errors.emplace(coroutine.file, finding);
    for (const Finding& finding : source.findings) {
      if (source.IsCompiled(finding.line, coroutine)) errors.emplace(coroutine.file, finding);
    }
  }
  for (const auto& [file, finding] : errors) {
    std::cerr << file << ':' << finding.line << ": error: " << finding.message << ".\n";
  }
  if (errors.empty()) return 0;
  std::cerr << "note: This is valid C++, but troupe rejects what g++ would miscompile. Debian's "
               "clang++-16 and clang++-19 compile it correctly.\n";
  return 1;
}
