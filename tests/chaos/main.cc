// troupe-chaos: runs real node processes under faults, and checks that the answers that clients got
// were correct.
#include <signal.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "chaos_run.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe::chaos {
namespace {

constexpr char kUsage[] = "usage: ./dev chaos [FLAG]...\n\n";
constexpr char kExitCodes[] = R"(
Exit code: 0 if no error was found, 1 if an error was found, 2 if the command line is not valid.
If an error was found, the logs of the nodes and the history are kept, and the output says where.

Faults:
)";

struct Command {
  ChaosOptions options;
  GroundKind ground = GroundKind::kNamespaces;
  std::string history_file;
  bool json = false;
};

[[noreturn]] void Refuse(const std::string& complaint) {
  std::fprintf(stderr, "chaos: %s\n", complaint.c_str());
  std::exit(2);
}

std::string Help(const Flags& flags) {
  std::string out = absl::StrCat(kUsage, flags.Help(), kExitCodes);
  for (const auto& kind : FaultKinds()) {
    absl::StrAppendFormat(&out, "  %-12s %s\n", kind.name, kind.help);
    if (kind.also != nullptr) absl::StrAppendFormat(&out, "%15s(also: %s)\n", "", kind.also);
  }
  return out;
}

// Reads the command line into `out`. Returns an exit code if the program must end now, for example
// after --help.
std::optional<int> ReadCommand(int argc, char** argv, Command& out) {
  ChaosOptions& options = out.options;
  options.seed = static_cast<uint64_t>(time(nullptr));
  double minutes = absl::ToDoubleMinutes(options.length);
  bool loopback = false;
  std::vector<std::string> kinds;
  Flags flags;
  flags.Number("minutes", minutes, {0.1, 100'000}, "For how long faults are caused.");
  flags.Number("seed", options.seed, {0},
               "The seed determines the faults and the calls, but not their exact times. Without "
               "--seed, the clock is the seed.");
  flags.Number("nodes", options.nodes, {3, 9}, "The number of node processes.");
  flags.Add({"faults", "LIST", "all", "names from the list below, separated by commas",
             "The kinds of faults."},
            [&kinds](const std::string& value) {
              kinds = absl::StrSplit(value, ',');
              return true;
            });
  flags.Number("at-once", options.at_once, {1, 9},
               "How many nodes can have a fault at the same time. If more than 1, answered writes "
               "may be lost.");
  flags.Switch("soak", options.soak,
               "The first node never has a fault, and the run fails if its memory grows.");
  flags.Switch("loopback", loopback, "Uses a proxy on 127.0.0.0/8 instead of network namespaces.");
  flags.Text("history", "FILE", out.history_file,
             "Writes every call and its outcome to this file, as JSON lines.");
  flags.Switch("json", out.json, "Prints the findings as JSON in the last line.");
  if (const auto code = ReadCommandLine("chaos", Help(flags), flags, argc, argv)) return code;
  options.length = absl::Minutes(minutes);
  if (loopback) out.ground = GroundKind::kLoopback;
  // The nodes may run with a sanitizer, which needs more memory.
  if (options.soak) options.memory_max = 1536u << 20;
  auto known = FaultDeck::Kinds(kinds);
  if (!known.ok()) Refuse(absl::StrCat("--faults: ", std::string(known.status().message())));
  options.kinds = *std::move(known);
  return std::nullopt;
}

// Counts the calls in the histories of all workloads.
struct Calls {
  explicit Calls(const ChaosRun& run) {
    for (const auto& workload : run.workloads()) {
      for (const auto& call : workload->history().operations()) {
        ++all;
        answered += call.outcome == sim::Outcome::kOk;
        refused += call.outcome == sim::Outcome::kRefused;
        unknown += call.outcome == sim::Outcome::kUnknown;
      }
    }
  }
  size_t all = 0, answered = 0, refused = 0, unknown = 0;
};

std::string ToJson(const Command& command, const Ground& ground, const ChaosRun& run) {
  ChaosFindings found = run.findings();
  const Calls calls(run);
  std::vector<Json> faults;
  for (const auto& fault : found.faults) {
    faults.push_back(
        Json::Object({{"at", Json::Fixed(fault.at_seconds, 1)},
                      {"fault", fault.kind},
                      {"what", fault.what},
                      {"seconds", Json::Fixed(fault.length_seconds, 1)},
                      {"healthy_after", Json::Fixed(fault.healthy_after_seconds, 1)}}));
  }
  const char* kind = ground.kind() == GroundKind::kNamespaces ? "namespaces" : "loopback";
  return Json::Object({{"seed", command.options.seed},
                       {"nodes", command.options.nodes},
                       {"ground", kind},
                       {"seconds", static_cast<int64_t>(found.seconds)},
                       {"operations", calls.all},
                       {"answered", calls.answered},
                       {"refused", calls.refused},
                       {"unknown", calls.unknown},
                       {"faults", faults},
                       {"linearizable", !found.counts.contains("linearizability")},
                       {"undecided", run.undecided()},
                       {"healthy", found.healthy},
                       {"lost", found.counts["lost write"]},
                       {"doubled", found.counts["doubled write"]},
                       {"memory_mib", found.memory_bytes >> 20},
                       {"silent", found.silent_seconds},
                       {"growth", found.growth},
                       {"violations", found.violations}})
      .text();
}

void WriteHistory(const std::string& path, const ChaosRun& run) {
  std::ofstream file(path, std::ios::binary);
  for (const auto& workload : run.workloads()) file << workload->history().ToJsonLines();
  if (!file.flush()) std::fprintf(stderr, "chaos: cannot write %s\n", path.c_str());
}

void TellGround(Command& command, const Ground& ground) {
  auto& options = command.options;
  std::printf("chaos: seed %lu, %zu nodes, %s\n", options.seed, options.nodes,
              ground.kind() == GroundKind::kNamespaces
                  ? "each in a network namespace of its own, on a switch in user space"
                  : "on loopback");
  if (!ground.complaint().empty()) {
    std::printf("chaos: WARNING: not the real thing: %s\n", ground.complaint().c_str());
  }
  if (ground.kind() == GroundKind::kLoopback) {
    std::printf(
        "chaos: WARNING: a proxy stands in for the network: no frames, but streams and datagrams "
        "are delayed, held up and partitioned; nobody is seen to refuse\n");
  }
  if (!ground.has_small_disks() && std::erase(options.kinds, "disk-full") > 0) {
    std::printf("chaos: WARNING: no fault disk-full: it needs a tmpfs of its own\n");
  }
  if (options.kinds.empty()) Refuse("no fault is possible here");
}

int Summarise(const Command& command, Ground& ground, const ChaosRun& run) {
  const auto& found = run.findings();
  const Calls calls(run);
  const bool well = found.violations.empty();
  std::printf("\n%zu faults; %zu recorded calls: %lu answered, %lu refused, %lu unknown\n",
              found.faults.size(), calls.all, calls.answered, calls.refused, calls.unknown);
  for (const auto& workload : run.workloads()) {
    std::printf("  %s: %lu answers\n", workload->name().c_str(), workload->answered());
  }
  if (run.undecided() > 0) std::printf("%zu histories were too hard to judge\n", run.undecided());
  std::printf("linearizable: %s; healthy after every fault: %s; most memory of a node: %zu MiB\n",
              found.counts.contains("linearizability") ? "NO"
              : run.undecided() > 0                    ? "as far as judged"
                                                       : "yes",
              found.healthy ? "yes" : "NO", found.memory_bytes >> 20);
  for (const auto& violation : found.violations) std::printf("VIOLATION: %s\n", violation.c_str());
  if (!well) {
    ground.directory().Keep();
    WriteHistory(ground.directory().path() + "/history.jsonl", run);
    std::printf("kept: %s (logs, history.jsonl); the same faults again: ./dev chaos --seed %lu\n",
                ground.directory().path().c_str(), command.options.seed);
  } else {
    std::printf("all is well\n");
  }
  if (!command.history_file.empty()) WriteHistory(command.history_file, run);
  if (command.json) std::printf("%s\n", ToJson(command, ground, run).c_str());
  return well ? 0 : 1;
}

int Run(Command command) {
  Ground ground(command.ground, command.options.nodes, command.options.seed);
  TellGround(command, ground);
  auto machine = UvMachine::Create({.node = "chaos"});
  if (!machine.ok()) Refuse(std::string(machine.status().message()));
  ChaosRun run(**machine, ground, command.options);
  try {
    run.Run();
  } catch (const Interrupted& by) {
    std::fprintf(stderr, "chaos: ended by a signal; its files and namespaces are removed\n");
    return 128 + by.signal;
  } catch (const kj::Exception& e) {
    ground.directory().Keep();
    std::fprintf(stderr, "chaos: %s; the logs of the nodes are in %s\n", Words(e).c_str(),
                 ground.directory().path().c_str());
    return 1;
  }
  return Summarise(command, ground, run);
}

}  // namespace
}  // namespace troupe::chaos

int main(int argc, char** argv) {
  using namespace troupe;
  signal(SIGPIPE, SIG_IGN);
  SetStandardErrorLogLevel(LogLevel::kError);
  chaos::Command command;
  if (const auto code = chaos::ReadCommand(argc, argv, command)) return *code;
  command.options.binary =
      (std::filesystem::canonical("/proc/self/exe").parent_path() / "troupe-chaos-node").string();
  try {
    return chaos::Run(std::move(command));
  } catch (const std::exception& e) {
    std::fprintf(stderr, "chaos: %s\n", e.what());
    return 1;
  }
}
