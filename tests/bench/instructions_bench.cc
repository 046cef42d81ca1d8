#include "instructions_bench.h"

#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "actor_pair.h"
#include "bench_cluster.h"
#include "figures.h"
#include "peers/clerk_cluster.h"
#include "sizes.h"

namespace {

constexpr char kCountsFile[] = BENCH_SOURCE_DIR "/instructions.txt";
constexpr char kCountsHeading[] =
    "# Instructions per operation, on Debian 12 for x86-64. `./dev bench instructions` fails if a\n"
    "# count has grown by more than 5 %. `./dev bench instructions --rewrite` writes this file.\n";
constexpr double kCountsTolerance = 1.05;
// A path on which each operation allocates is over this bound. Logs do so now and then.
constexpr double kAllocationsMax = 0.9;
// Each measurement is repeated this often, and the lowest instruction count is used. Some rounds
// count extra instructions because a timer fires, even with the slowed clock (slow_clock.cc).
constexpr int kCountedRounds = 3;
// Keeps memset() and memcpy() from using `rep stosb` and `rep movsb`, for which callgrind counts
// one instruction for each byte.
constexpr char kNoRepeatPrefix[] =
    "glibc.cpu.x86_rep_stosb_threshold=100000000:glibc.cpu.x86_rep_movsb_threshold=100000000";
constexpr uint64_t kBursts = 4;
constexpr uint64_t kBurstCalls = 256;
constexpr uint64_t kSingleCalls = 200;
constexpr uint64_t kRingClerks = 100;

// Reads the lines "NAME NUMBER" of a file, and ignores all other lines.
std::map<std::string, double> ReadNumbers(const std::string& path) {
  std::map<std::string, double> numbers;
  std::ifstream file(path);
  for (std::string line, name; std::getline(file, line);) {
    if (double number = 0; std::istringstream(line) >> name >> number) numbers[name] = number;
  }
  return numbers;
}

// Copies a callgrind profile, and changes `calls=0` to `calls=1`. A function that was entered
// before the counting began has 0 calls, and callgrind_annotate would then count the instructions
// of its callees as the function's own.
void CopyProfile(const std::string& from, const std::string& to) {
  std::ifstream in(from);
  std::ofstream out(to);
  for (std::string line; std::getline(in, line);) {
    out << (line.starts_with("calls=0 ") ? "calls=1 " + line.substr(8) : line) << '\n';
  }
}

// In a profile, the line "calls=N" follows the name of the called function.
double CountAllocations(const std::string& profile) {
  std::ifstream in(profile);
  double count = 0;
  for (std::string line; std::getline(in, line);) {
    if ((line == "cfn=malloc" || line == "cfn=calloc") && std::getline(in, line))
      count += std::stod(line.substr(line.find('=') + 1));
  }
  return count;
}

struct Counted {
  std::vector<double> rounds;  // The instructions per operation in each round.
  std::string profile;         // The file of callgrind for the round with the fewest instructions.
  double allocations = 0;      // Per operation, in that round.
};

// A cluster whose first node runs under callgrind.
class CountedCluster {
 public:
  // The nodes get few shards and the long time limits of the profile "wan", so that their timers
  // add few instructions to the counts.
  CountedCluster(const BenchSettings& settings, int nodes)
      : counts_(absl::StrCat(settings.directory, "/callgrind-", nodes)),
        cluster_(settings, PinnedPlaces(nodes),
                 {"--shards", "12", "--profile", "wan", "--min-isr", absl::StrCat(nodes)},
                 WriteScript(settings)) {}

  // Runs `round`, which makes `operations` operations, several times.
  Counted Count(uint64_t operations, troupe::Task<void> (*round)(ActorPair&),
                Distance distance = Distance::kSameShard) {
    Counted counted;
    for (int i = 0; i < kCountedRounds; ++i) {
      // Connect again for each round. The node's clock is slowed down (slow_clock.cc), so it falls
      // behind the client's. On an old connection, calls would then seem too late and be dropped.
      cluster_.Connect();
      ActorPair pair(cluster_, distance);
      round(pair).Wait(cluster_.scope());  // Warms up.
      Mark(pair);
      round(pair).Wait(cluster_.scope());
      const std::string profile = Mark(pair);
      pair.Check();
      counted.rounds.push_back(ReadNumbers(profile).at("totals:") /
                               static_cast<double>(operations));
      if (counted.rounds.back() == Least(counted.rounds)) counted.profile = profile;
    }
    counted.allocations = CountAllocations(counted.profile) / static_cast<double>(operations);
    return counted;
  }

 private:
  // Returns the path of a script that starts a node. The second argument is the node's name.
  std::string WriteScript(const BenchSettings& settings) const {
    const std::string path = counts_ + ".sh";
    std::ofstream(path) << absl::StrFormat(
        "#!/bin/sh\n"
        "export GLIBC_TUNABLES=%3$s LD_PRELOAD='%4$s'\n"
        "[ \"$2\" = n1 ] || exec '%1$s' \"$@\"\n"
        "exec valgrind --tool=callgrind --vgdb=no --separate-threads=yes --dump-before=BenchMark "
        "--compress-strings=no --callgrind-out-file='%2$s/out' '%1$s' \"$@\"\n",
        settings.programs + "/troupe-bench-node", counts_, kNoRepeatPrefix,
        settings.programs + "/libtroupe-bench-slow-clock.so");
    std::filesystem::permissions(path, std::filesystem::perms::owner_all);
    std::filesystem::create_directory(counts_);
    return path;
  }

  // Makes callgrind dump its instruction counts. Returns the path of the dump, which covers what
  // the worker thread has run since the previous Mark().
  std::string Mark(ActorPair& pair) {
    pair.target().Mark().Wait(cluster_.scope());
    const std::string name = absl::StrCat("out.", ++marks_, "-");  // The thread's number follows.
    for (const auto& file : std::filesystem::directory_iterator(counts_)) {
      if (file.path().filename().string().starts_with(name)) return file.path();
    }
    throw std::runtime_error("callgrind has written no counts");
  }

  const std::string counts_;  // The directory for the files of callgrind.
  BenchCluster cluster_;
  int marks_ = 0;
};

// The client sends the calls of a burst in one write, so the node reads them in the same way each
// time.
troupe::Task<void> ReadBursts(ActorPair& pair) {
  for (uint64_t i = 0; i < kBursts; ++i) {
    std::vector<troupe::Task<uint64_t>> calls;
    for (uint64_t k = 0; k < kBurstCalls; ++k) calls.push_back(pair.target().Look());
    for (auto& call : calls) co_await call;
  }
}

// Each call is a turn of its own, and most calls go to another shard.
troupe::Task<void> TellAroundRing(ActorPair& pair) {
  return RunJobs(pair.client(), "ring", {JobKind::RING, kRingClerks, kCallsPerTurn});
}

// Thousands of calls are under way at once.
constexpr Jobs kCrowdOfJobs = {
    .kind = JobKind::FORK, .clerks = kRingClerks, .calls = 50, .width = 40, .count = 400};
troupe::Task<void> TellInCrowds(ActorPair& pair) {
  return RunJobs(pair.client(), "fork", kCrowdOfJobs);
}

// Each transfer is two one-way calls and an awaited one.
troupe::Task<void> TransferOneByOne(ActorPair& pair) {
  return RunJobs(
      pair.client(), "bank",
      {.kind = JobKind::BANK, .clerks = kRingClerks, .calls = 2, .count = kCallsPerTurn});
}

troupe::Task<void> AddOneByOne(ActorPair& pair) {
  for (uint64_t i = 0; i < kSingleCalls; ++i) co_await pair.AddFromClient();
}

}  // namespace

void RunInstructionsBench(const BenchSettings& settings, Report& report) {
  report.Begin("instructions: what the worker of a node runs per operation, in the best round");
  const auto profiles = std::filesystem::path(settings.programs).parent_path() / "callgrind";
  std::filesystem::create_directory(profiles);
  report.Say(
      absl::StrCat("To see the functions, type: callgrind_annotate ", profiles.string(), "/NAME"));
  const auto kept = ReadNumbers(kCountsFile);
  std::string lines = kCountsHeading;
  const auto add = [&](const std::string& name, const Counted& counted) {
    CopyProfile(counted.profile, profiles / name);
    const double count = Least(counted.rounds);
    absl::StrAppendFormat(&lines, "%s %.0f\n", name, count);
    Result result{"instructions/" + name, count, "", std::nullopt,
                  absl::StrFormat("%.0f, most %.0f", count, Most(counted.rounds))};
    if (kept.contains(name)) {
      absl::StrAppendFormat(&result.detail, "; %+.1f %% from %.0f",
                            100 * (count / kept.at(name) - 1), kept.at(name));
    }
    // A code path without a stored count gets the target 0, so that the check fails.
    if (!settings.rewrite) {
      result.target = kept.contains(name) ? kept.at(name) * kCountsTolerance : 0;
    }
    report.Add(std::move(result));
    report.Add({"allocations/" + name, counted.allocations, "", kAllocationsMax, ""});
  };
  {
    CountedCluster one(settings, 1);
    const auto look = [](auto& pair) { return pair.Looks(kCallsPerTurn); };
    add("read_in_shard", one.Count(kCallsPerTurn, look));
    add("change_in_shard",
        one.Count(kCallsPerTurn, [](auto& pair) { return pair.Adds(kCallsPerTurn); }));
    add("one_way_in_shard",
        one.Count(kCallsPerTurn, [](auto& pair) { return pair.Tells(kCallsPerTurn); }));
    add("remote_read", one.Count(kBursts * kBurstCalls, ReadBursts));
    add("one_way_hashed", one.Count(kCallsPerTurn, TellAroundRing));
    add("one_way_in_crowds", one.Count(kCrowdOfJobs.all_calls(), TellInCrowds));
    add("transfer_hashed", one.Count(kCallsPerTurn, TransferOneByOne));
    add("read_hashed", one.Count(kCallsPerTurn, look, Distance::kOtherShard));
  }
  // Use only one follower, so that the count is stable. With two followers, the primary would run a
  // tenth fewer instructions whenever their answers happen to arrive together.
  CountedCluster two(settings, 2);
  add("replicated_change", two.Count(kSingleCalls, AddOneByOne));
  if (!settings.rewrite) return;
  if (!(std::ofstream(kCountsFile) << lines << std::flush)) {
    throw std::runtime_error(absl::StrCat("cannot write ", kCountsFile));
  }
  report.Say(absl::StrCat("The counts are now in ", kCountsFile));
}
