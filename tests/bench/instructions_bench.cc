#include "instructions_bench.h"

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "counted_cluster.h"

namespace {

constexpr char kCountsFile[] = BENCH_SOURCE_DIR "/instructions.txt";
constexpr char kCountsHeading[] =
    "# For each operation: the instructions of three nodes, those of the client, and the\n"
    "# allocations of all four, on Debian 12 for x86-64. `./dev bench instructions` fails if the\n"
    "# instructions have together grown by more than 5 %. With --rewrite, it writes this file.\n";
constexpr double kCountsTolerance = 1.05;
// A new allocation in each operation adds too few instructions to be noticed, so allocations have
// their own bound. They may also grow by this number, because logs and queues allocate now and
// then.
constexpr double kAllocationsMargin = 0.7;

struct CountedRow {
  // No name contains another one, so that --only can choose each row alone.
  const char* name;
  const char* work;  // See counted_client.cc.
  int callers;
  // Of one round, which then takes about a second. Shorter rounds would save little beside the
  // start of the processes, and a periodic task would distort them more.
  int operations;
  CountedNodes nodes = {};
};
constexpr CountedRow kCountedRows[] = {
    {"write_1", "write", 1, 500},
    {"write_64", "write", 64, 2000},
    {"write_256", "write", 256, 3000},
    {"workers_64", "write", 64, 2000, {.workers = 3}},
    {"durable_64", "durable", 64, 2000, {.durable = true}},
    {"read_64", "read", 64, 4000},
    {"told", "told", 64, 64 * 30},
    {"awaited", "awaited", 64, 64 * 10},
    {"in_shard", "in_shard", 1, 8000},
    {"workflow", "workflow", 64, 500, {.program = "troupe-bench-orders", .durable = true}}};

// The cost of one operation.
struct Counts {
  double nodes = 0, client = 0;  // Instructions.
  double allocations = 0;
  double all() const { return nodes + client; }
};

std::map<std::string, Counts> ReadStoredCounts() {
  std::map<std::string, Counts> stored;
  std::ifstream file(kCountsFile);
  for (std::string line, name; std::getline(file, line);) {
    Counts counts;
    if (std::istringstream(line) >> name >> counts.nodes >> counts.client >> counts.allocations) {
      stored[name] = counts;
    }
  }
  return stored;
}

void StoreCounts(const std::map<std::string, Counts>& stored) {
  std::ofstream file(kCountsFile);
  file << kCountsHeading;
  for (const auto& row : kCountedRows) {
    const auto found = stored.find(row.name);
    if (found == stored.end()) continue;
    const Counts& counts = found->second;
    file << absl::StrFormat("%-10s %7.0f %6.0f %6.1f\n", row.name, counts.nodes, counts.client,
                            counts.allocations);
  }
  if (!file.flush()) throw std::runtime_error(absl::StrCat("cannot write ", kCountsFile));
}

struct ProfileTotals {
  double instructions = 0, allocations = 0;
};

// A profile names a function as "(ID) NAME" the first time, and as "(ID)" later. The line "calls=N"
// follows the line "cfn=" that names the called function. With callgrind's --separate-callers, a
// name is followed by those of its callers, each after an apostrophe.
ProfileTotals ReadProfile(const std::string& path) {
  ProfileTotals totals;
  std::set<std::string> allocators;
  bool calls_allocator = false;
  std::ifstream in(path);
  for (std::string line; std::getline(in, line);) {
    if (line.starts_with("fn=") || line.starts_with("cfn=")) {
      std::istringstream words(line.substr(line.find('=') + 1));
      std::string id, name;
      std::getline(words >> id >> std::ws, name, '\'');
      if (name == "malloc" || name == "calloc") allocators.insert(id);
      calls_allocator = allocators.contains(id);
    } else if (line.starts_with("calls=") && calls_allocator) {
      totals.allocations += std::stod(line.substr(6));
    } else if (line.starts_with("totals:")) {
      totals.instructions = std::stod(line.substr(7));
    }
  }
  if (totals.instructions == 0) throw std::runtime_error("callgrind has no counts in " + path);
  return totals;
}

struct CountedRound {
  std::vector<std::string> profiles;  // The client's is the last.
  Counts counts = {};
};

std::vector<CountedRound> CountRounds(const BenchSettings& settings, const CountedRow& row) {
  CountedCluster cluster(settings, absl::StrCat(settings.directory, "/", row.name), row.nodes);
  const std::string command = absl::StrCat(row.work, " ", row.callers, " ", row.operations);
  cluster.Run(command);  // Warms up.
  cluster.StartCounting();
  std::vector<CountedRound> rounds(settings.length == Length::kQuick ? 1 : settings.rounds);
  for (auto& [profiles, counts] : rounds) {
    cluster.Run(command);
    profiles = cluster.TakeProfiles();
    for (const auto& path : profiles) {
      const ProfileTotals totals = ReadProfile(path);
      (path == profiles.back() ? counts.client : counts.nodes) +=
          totals.instructions / row.operations;
      counts.allocations += totals.allocations / row.operations;
    }
  }
  cluster.StopCounting();
  cluster.Run("check");
  return rounds;
}

// Copies the profiles, and changes `calls=0` to `calls=1`. A function that was entered before the
// counting began has 0 calls, and callgrind_annotate would then count the instructions of its
// callees as the function's own.
void KeepProfiles(const CountedRow& row, const CountedRound& round, const std::string& folder) {
  std::filesystem::create_directories(folder);
  const std::string prefix = absl::StrCat(folder, "/", row.name, ".");
  for (size_t i = 0; i < round.profiles.size(); ++i) {
    std::ifstream in(round.profiles[i]);
    std::ofstream out(prefix + (i + 1 == round.profiles.size() ? "client" : absl::StrCat(i + 1)));
    for (std::string line; std::getline(in, line);) {
      out << (line.starts_with("calls=0 ") ? "calls=1 " + line.substr(8) : line) << '\n';
    }
  }
  std::ofstream(prefix + "calls") << row.operations << '\n';
}

}  // namespace

void RunInstructionsBench(const BenchSettings& settings, Report& report) {
  report.Begin("instructions: of three nodes and a client for each operation, in the best round");
  report.Say("The rows durable_64 and workflow end before the first checkpoint is written.");
  auto stored = ReadStoredCounts();
  bool found = false;
  for (const auto& row : kCountedRows) {
    if (std::string_view(row.name).find(settings.only) == std::string_view::npos) continue;
    found = true;
    const auto rounds = CountRounds(settings, row);
    std::vector<int64_t> sums;
    for (const auto& round : rounds) sums.push_back(std::llround(round.counts.all()));
    const CountedRound& best = rounds[std::ranges::min_element(sums) - sums.begin()];
    if (!settings.profiles.empty()) KeepProfiles(row, best, settings.profiles);

    const Counts& counts = best.counts;
    Result instructions{absl::StrCat("instructions/", row.name), counts.all(), "", std::nullopt,
                        absl::StrFormat("nodes %.0f, client %.0f; rounds %s", counts.nodes,
                                        counts.client, absl::StrJoin(sums, " "))};
    Result allocations{absl::StrCat("allocations/", row.name), counts.allocations, "", std::nullopt,
                       ""};
    // A row without stored counts gets zeros here, so that its check fails.
    Counts& before = stored[row.name];
    if (before.all() > 0) {
      absl::StrAppendFormat(&instructions.detail, "; %+.1f %%",
                            100 * (counts.all() / before.all() - 1));
    }
    if (settings.rewrite) {
      before = counts;
      StoreCounts(stored);
    } else {
      instructions.target = std::round(before.all() * kCountsTolerance);
      allocations.target = before.allocations * kCountsTolerance + kAllocationsMargin;
    }
    report.Add(std::move(instructions));
    report.Add(std::move(allocations));
  }
  if (!found) throw std::runtime_error("no row has \"" + settings.only + "\" in its name");
  if (settings.rewrite) report.Say(absl::StrCat("The counts are now in ", kCountsFile));
}
