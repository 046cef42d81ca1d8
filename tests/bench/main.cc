// bench: the benchmarks of `./dev bench NAME`. The targets are ratios and limits that do not depend
// on how fast the machine is.
#include <signal.h>
#include <stdlib.h>
#include <time.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "failover_bench.h"
#include "growth_bench.h"
#include "inside_bench.h"
#include "instructions_bench.h"
#include "kj/exception.h"
#include "memory_bench.h"
#include "peers_bench.h"
#include "report.h"
#include "scale_out_bench.h"
#include "settings.h"
#include "state_bench.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/log.h"

namespace {

constexpr char kUsage[] =
    "usage: bench NAME... [FLAG]...\n\n"
    "Measures, prints a table, and exits with 1 if a target was missed. NAME is one of\n"
    "  inside        large state, large calls, and idle nodes\n"
    "  growth        whether the cost of an item stays the same from 10 to 100,000 items\n"
    "  failover      kills and returns of nodes under load: how long callers wait\n"
    "  scale-out     three nodes become six and three again under load; what six do more\n"
    "  memory        bytes of an actor that is active, idle, and reminded\n"
    "  peers         calls beside CAF, which `./dev bench --setup` installs; two workers\n"
    "  state         more durable actors than fit into memory; takes 12 GB of disk\n"
    "  instructions  what three nodes and a client run for a call, counted by valgrind\n"
    "`./dev bench` without a name times each feature beside its peer, `./dev bench restate` three\n"
    "nodes beside Restate and etcd, and `./dev bench field` teams, blobs, bags and MapReduce.\n"
    "Each has a --help of its own.\n"
    "\n";

struct Benchmark {
  const char* name;
  void (*run)(const BenchSettings&, Report&);
};
constexpr Benchmark kBenchmarks[] = {
    {"inside", RunInsideBench},     {"growth", RunGrowthBench},
    {"failover", RunFailoverBench}, {"scale-out", RunScaleOutBench},
    {"memory", RunMemoryBench},     {"peers", RunPeersBench},
    {"state", RunStateBench},       {"instructions", RunInstructionsBench}};

struct Command {
  BenchSettings settings;
  bool json = false;
  std::vector<const Benchmark*> chosen;
};

// Reads the command line into `out`. Returns an exit code if the program must end now, for example
// after --help.
std::optional<int> ReadCommand(int argc, char** argv, Command& out) {
  bool quick = false;
  out.settings.seed = static_cast<uint64_t>(time(nullptr));
  troupe::Flags flags;
  flags.Switch("json", out.json, "Prints one JSON object as the last line.");
  flags.Switch("quick", quick, "A few short rounds: to see that it works, not for figures.");
  flags.Switch(
      "rewrite", out.settings.rewrite,
      "Makes the benchmark instructions write its counts to tests/bench/instructions.txt.");
  flags.Number("rounds", out.settings.rounds, {1},
               "How often instructions counts each row. The lowest count is the result.");
  flags.Text("profiles", "FOLDER", out.settings.profiles,
             "Makes instructions keep its profiles there, for callgrind_annotate.");
  flags.Number("kills", out.settings.kills, {1}, "How many nodes the failover benchmark kills.");
  flags.Number("actors", out.settings.actors, {100'000},
               "How many actors the benchmark state makes.");
  flags.Text("only", "TEXT", out.settings.only,
             "Makes growth, peers and instructions measure only rows with this in their name.");
  flags.Number("seed", out.settings.seed, {0},
               "Chooses whom to kill, and when. If it is not given, the clock is the seed.");
  flags.Words("there is no benchmark", [&out](const std::string& word) {
    const auto* found = std::find_if(std::begin(kBenchmarks), std::end(kBenchmarks),
                                     [&](const auto& known) { return word == known.name; });
    if (found == std::end(kBenchmarks)) return false;
    out.chosen.push_back(found);
    return true;
  });
  const std::string help = kUsage + flags.Help();
  if (const auto code = troupe::ReadCommandLine("bench", help, flags, argc, argv)) return code;
  if (quick) out.settings.length = Length::kQuick;
  if (!out.chosen.empty()) return std::nullopt;
  std::fputs(help.c_str(), stderr);
  return 2;
}

}  // namespace

int main(int argc, char** argv) {
  Command command;
  if (const auto code = ReadCommand(argc, argv, command)) return *code;
  command.settings.programs = std::filesystem::canonical("/proc/self/exe").parent_path().string();
  signal(SIGPIPE, SIG_IGN);
  troupe::SetStandardErrorLogLevel(troupe::LogLevel::kError);
  std::string directory = std::filesystem::temp_directory_path() / "troupe-bench-XXXXXX";
  if (mkdtemp(directory.data()) == nullptr) {
    std::fprintf(stderr, "bench: cannot make the directory %s for the logs\n", directory.c_str());
    return 2;
  }
  command.settings.directory = directory;
  Report report;
  std::string failure;
  try {
    for (const auto* benchmark : command.chosen) benchmark->run(command.settings, report);
  } catch (const kj::Exception& e) {
    failure = troupe::Words(e);
  } catch (const std::exception& e) {
    failure = e.what();
  }
  if (!failure.empty()) {
    std::fprintf(stderr, "bench: %s; the logs of the nodes are in %s\n", failure.c_str(),
                 directory.c_str());
    return 1;
  }
  std::filesystem::remove_all(directory);
  std::printf("\n%s\n", report.all_met() ? "every target met" : "some targets were missed");
  if (command.json) std::printf("%s\n", report.Json().c_str());
  return report.all_met() ? 0 : 1;
}
