// check-awaits DUMP: prints an error for each statement with co_await that g++ has miscompiled, and
// fails if there is one. The script cc1plus runs it after each compilation.
#include <fstream>
#include <iostream>
#include <map>
#include <set>
#include <sstream>

#include "dump.h"
#include "statements.h"

int main(int argc, char** argv) {
  using namespace troupe::await_check;
  std::ifstream dump(argc == 2 ? argv[1] : "");
  if (!dump) {
    std::cerr << "usage: check-awaits DUMP\n";
    return 2;
  }
  std::map<std::string, std::vector<Finding>> in_sources;
  std::set<std::pair<std::string, Finding>> errors;
  for (const Coroutine& coroutine : ReadCoroutines(dump)) {
    const auto [source, is_new] = in_sources.try_emplace(coroutine.file);
    if (is_new) {
      std::ostringstream text;
      text << std::ifstream(coroutine.file).rdbuf();
      source->second = CheckStatements(text.str());
    }
    for (const Finding& finding : coroutine.findings) errors.emplace(coroutine.file, finding);
    for (const Finding& finding : source->second) {
      if (finding.line < coroutine.first_line || finding.line > coroutine.last_line) continue;
      errors.emplace(coroutine.file, finding);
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
