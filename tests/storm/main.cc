// troupe-sim: runs the simulator with many seeds. For each seed that fails, prints the problems and
// the command that reproduces the run.
//
// Several processes, called jobs, run the seeds. If a job crashes or hangs, only the seed that the
// job was running fails.
#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/json_text.h"
#include "troupe/storm/prefixes.h"
#include "troupe/storm/run.h"

namespace troupe::sim {
namespace {

// Limit in real time for one seed. This is enough even with sanitizers on a busy machine.
constexpr unsigned kWallLimitSeconds = 300;

struct Arguments {
  uint64_t first = 1, last = 20;
  size_t nodes_first = 0, nodes_last = 0;
  double minutes = 0;
  RunOptions run;
  size_t jobs = 1;
  bool json = false, hash = false, trace = false, quiet = false;
  std::string replay;  // The flags that are needed to reproduce the run of a single seed.
};

std::string Help(const Flags& flags) {
  std::string out = absl::StrCat("usage: troupe-sim [FLAG]...\n\n", flags.Help());
  absl::StrAppend(&out, "\nkinds of faults:\n");
  for (const auto& nemesis : AllNemeses()) {
    absl::StrAppend(&out, "  ", std::string(nemesis.name),
                    std::string(16 - nemesis.name.size(), ' '), std::string(nemesis.what), "\n");
  }
  absl::StrAppend(&out, "\nprefixes:\n");
  for (const Prefix& prefix : AllPrefixes()) out.append("  ").append(prefix.name) += '\n';
  return out;
}

template <typename Number>
bool ParseRange(const std::string& text, Number& first, Number& last) {
  std::vector<std::string> ends = absl::StrSplit(text, "..");
  if (ends.size() > 2 || !absl::SimpleAtoi(ends.front(), &first)) return false;
  return absl::SimpleAtoi(ends.back(), &last) && first <= last;
}

bool ParseNemeses(const std::string& text, RunOptions& run) {
  run.choice = RunOptions::Choice::kThese;
  if (text == "none") return true;
  if (text == "all") {
    for (const auto& nemesis : AllNemeses()) run.nemeses.push_back(&nemesis);
    return true;
  }
  std::vector<std::string> names = absl::StrSplit(text, ',');
  for (const auto& name : names) {
    const auto* nemesis = FindNemesis(name);
    if (nemesis == nullptr) return false;
    run.nemeses.push_back(nemesis);
  }
  return true;
}

bool ParsePrefix(const std::string& text, RunOptions& run) {
  run.prefix = text;
  const auto& all = AllPrefixes();
  return text == "none" || std::any_of(all.begin(), all.end(),
                                       [&](const Prefix& prefix) { return prefix.name == text; });
}

// Returns a parser for a flag whose value must be one of `words`.
template <typename Choice>
Flags::Parse OneOf(Choice& chosen, std::map<std::string, Choice> words) {
  return [&chosen, words](const std::string& word) {
    const auto found = words.find(word);
    if (found == words.end()) return false;
    chosen = found->second;
    return true;
  };
}

Flags FlagsFor(Arguments& to) {
  Flags flags;
  // Adds a flag that affects how a seed runs. Its value is also appended to `to.replay`, the
  // arguments that are printed for reproducing a failed seed.
  auto add = [&flags, &to](Flags::Flag flag, const Flags::Parse& parse) {
    flags.Add(flag, [&to, parse, name = flag.name](const std::string& value) {
      absl::StrAppend(&to.replay, " --", name, " ", value);
      return parse(value);
    });
  };
  flags.Add({"seeds", "A..B", "1..20", "a number, or a range such as 1..20", "The seeds to run."},
            [&to](const std::string& value) { return ParseRange(value, to.first, to.last); });
  add({"nodes", "N", "by seed", "a number from 1 to 9, or a range such as 3..5",
       "How many nodes there are."},
      [&to](const std::string& value) {
        return ParseRange(value, to.nodes_first, to.nodes_last) && to.nodes_first >= 1 &&
               to.nodes_last <= 9;
      });
  add({"minutes", "M", "by seed: up to 25 s, or 2 minutes", "a number above 0",
       "Virtual time with faults, for each seed."},
      [&to](const std::string& value) {
        return absl::SimpleAtod(value, &to.minutes) && to.minutes > 0;
      });
  add({"nemesis", "LIST", "by seed: each with p = 0.5",
       "kinds of faults, separated by commas, or all, or none", "The kinds of faults."},
      [&to](const std::string& value) { return ParseNemeses(value, to.run); });
  add({"budget", "WORD", "by seed", "within or beyond", "Whether all replicas of a shard may die."},
      OneOf(to.run.budget, {{"within", BudgetChoice::kWithin}, {"beyond", BudgetChoice::kBeyond}}));
  add({"prefix", "NAME", "", "a prefix from the list below, or none",
       "Runs the directed trials that begin with it. By default every second seed is a directed "
       "trial, unless one of the flags above, from --nodes on, is given."},
      [&to](const std::string& value) { return ParsePrefix(value, to.run); });
  add({"state", "WORD", "memory", "memory or disk",
       "Where actors have their state: in memory, or on disk, as durable types do."},
      OneOf(to.run.state, {{"memory", StateChoice::kInMemory}, {"disk", StateChoice::kOnDisk}}));
  add({"work", "WORD", "free", "free or costly", "Whether what a node does takes time."},
      OneOf(to.run.work, {{"free", WorkChoice::kTakesNoTime}, {"costly", WorkChoice::kTakesTime}}));
  add({"workloads", "WORD", "some", "some or all",
       "Whether the seed chooses among the workloads, or all run, as in ./dev chaos."},
      OneOf(to.run.workloads, {{"some", WorkloadChoice::kBySeed}, {"all", WorkloadChoice::kAll}}));
  flags.Number("jobs", to.jobs, {0, 64}, "Processes. 0: only this one.");
  flags.Switch("trace", to.trace, "Writes the logs of the nodes to standard error.");
  flags.Switch("hash", to.hash, "Prints the trace hash of each seed.");
  flags.Switch("json", to.json, "Sums up as JSON in the last line.");
  flags.Switch("quiet", to.quiet, "Does not sum up for people.");
  return flags;
}

// ---- One seed

RunOptions OptionsOf(const Arguments& arguments, uint64_t seed) {
  RunOptions options = arguments.run;
  options.seed = seed;
  if (arguments.nodes_first != 0) {
    options.nodes =
        arguments.nodes_first + seed % (arguments.nodes_last - arguments.nodes_first + 1);
  }
  options.duration = absl::Minutes(arguments.minutes);
  return options;
}

std::string Report(const Arguments& arguments, const RunResult& result) {
  std::string text = absl::StrCat("seed ", result.seed, " FAILED: ", result.nodes, " nodes, ",
                                  absl::FormatDuration(result.virtual_time), " virtual, ",
                                  result.budget == FaultBudget::kWithin ? "within" : "beyond",
                                  " the fault budget\n");
  if (result.prefix.empty()) {
    absl::StrAppend(&text, "  nemeses: ", absl::StrJoin(result.nemeses, ","),
                    "\n  at last: ", absl::StrJoin(result.said, "; "), "\n");
  } else {
    absl::StrAppend(&text, "  a directed trial: ", result.prefix, "\n");
  }
  for (const auto& problem : result.problems) absl::StrAppend(&text, "  ", problem, "\n");
  absl::StrAppend(&text, "  to see it again: ./dev sim --seeds ", result.seed, arguments.replay,
                  " --trace\n");
  return text;
}

struct Totals {
  std::vector<uint64_t> failed;
  std::map<uint64_t, uint64_t> hashes;  // For each seed, a hash of all events of its run.
  double virtual_seconds = 0;
  uint64_t answered = 0, unknown = 0, beyond = 0, lost = 0, seeds = 0;
};

// Returns a result as one line of text, which a job sends to the main process.
std::string Line(const RunResult& result) {
  return absl::StrCat("done ", result.seed, " ", result.problems.empty() ? 0 : 1, " ",
                      result.trace_hash, " ", absl::ToDoubleSeconds(result.virtual_time), " ",
                      result.answered, " ", result.unknown, " ",
                      result.budget == FaultBudget::kBeyond ? 1 : 0, " ", result.lost_shards, "\n");
}

void Count(const std::string& line, Totals& totals) {
  std::vector<std::string> parts = absl::StrSplit(line, ' ');
  if (parts.size() != 9) return;
  uint64_t seed = 0, bad = 0, hash = 0, answered = 0, unknown = 0, beyond = 0, lost = 0;
  double seconds = 0;
  (void)absl::SimpleAtoi(parts[1], &seed), (void)absl::SimpleAtoi(parts[2], &bad);
  (void)absl::SimpleAtoi(parts[3], &hash), (void)absl::SimpleAtod(parts[4], &seconds);
  (void)absl::SimpleAtoi(parts[5], &answered), (void)absl::SimpleAtoi(parts[6], &unknown);
  (void)absl::SimpleAtoi(parts[7], &beyond), (void)absl::SimpleAtoi(parts[8], &lost);
  if (bad != 0) totals.failed.push_back(seed);
  totals.hashes[seed] = hash;
  totals.virtual_seconds += seconds;
  totals.answered += answered, totals.unknown += unknown;
  totals.beyond += beyond, totals.lost += lost != 0, ++totals.seeds;
}

// ---- Jobs

struct Job {
  pid_t pid = 0;
  int pipe = -1;
  uint64_t next = 0;  // The seed that the job runs or will run next.
  std::string unread;
};

void Write(int to, const std::string& text) {
  for (size_t at = 0; at < text.size();) {
    const ssize_t n = write(to, text.data() + at, text.size() - at);
    if (n <= 0) std::_Exit(1);
    at += static_cast<size_t>(n);
  }
}

// Returns the seed that the same job runs next. Jobs take seeds in pairs, because storms alternate
// with directed trials, which are much shorter.
uint64_t SeedAfter(const Arguments& arguments, uint64_t seed) {
  const bool ends_pair = (seed - arguments.first) % 2 == 1;
  const size_t other_jobs = std::max<size_t>(arguments.jobs, 1) - 1;
  return seed + 1 + (ends_pair ? 2 * other_jobs : 0);
}

void RunSeeds(const Arguments& arguments, uint64_t first, int to) {
  for (uint64_t seed = first; seed <= arguments.last; seed = SeedAfter(arguments, seed)) {
    alarm(kWallLimitSeconds);
    const auto result = RunSeed(OptionsOf(arguments, seed));
    if (!result.problems.empty()) std::cerr << Report(arguments, result) << std::flush;
    Write(to, Line(result));
  }
}

void Spawn(const Arguments& arguments, Job& job) {
  int ends[2];
  if (pipe(ends) != 0) std::abort();
  job.pid = fork();
  if (job.pid == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    close(ends[0]);
    RunSeeds(arguments, job.next, ends[1]);
    std::cout << std::flush;
    std::_Exit(0);
  }
  close(ends[1]);
  job.pipe = ends[0];
}

void TakeLines(const Arguments& arguments, Job& job, Totals& totals) {
  for (size_t end; (end = job.unread.find('\n')) != std::string::npos;) {
    Count(job.unread.substr(0, end), totals);
    job.unread.erase(0, end + 1);
    job.next = SeedAfter(arguments, job.next);
  }
}

// Called when a job has ended, either after its last seed or because the job crashed.
void Ended(const Arguments& arguments, Job& job, Totals& totals) {
  close(job.pipe);
  int status = 0;
  waitpid(job.pid, &status, 0);
  job.pid = 0;
  if (job.next > arguments.last) return;
  RunResult result;
  result.seed = job.next;
  result.problems.push_back(
      WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM
          ? absl::StrCat("no end within ", kWallLimitSeconds, " s of real time")
          : absl::StrCat("the process died, wait status ", status));
  std::cerr << Report(arguments, result) << std::flush;
  Count(Line(result).substr(0, Line(result).size() - 1), totals);
  job.next = SeedAfter(arguments, job.next);
  if (job.next <= arguments.last) Spawn(arguments, job);
}

void RunJobs(const Arguments& arguments, Totals& totals) {
  std::vector<Job> jobs(arguments.jobs);
  for (size_t i = 0; i < jobs.size(); ++i) {
    jobs[i].next = arguments.first + 2 * i;
    if (jobs[i].next <= arguments.last) Spawn(arguments, jobs[i]);
  }
  for (;;) {
    std::vector<pollfd> polled;
    std::vector<Job*> whose;
    for (auto& job : jobs) {
      if (job.pid == 0) continue;
      polled.push_back({job.pipe, POLLIN, 0});
      whose.push_back(&job);
    }
    if (polled.empty()) return;
    poll(polled.data(), polled.size(), -1);
    for (size_t i = 0; i < polled.size(); ++i) {
      if (polled[i].revents == 0) continue;
      char buffer[4096];
      const ssize_t n = read(polled[i].fd, buffer, sizeof buffer);
      if (n > 0) {
        whose[i]->unread.append(buffer, static_cast<size_t>(n));
        TakeLines(arguments, *whose[i], totals);
      } else {
        Ended(arguments, *whose[i], totals);
      }
    }
  }
}

int Main(int argc, char** argv) {
  Arguments arguments;
  const Flags flags = FlagsFor(arguments);
  if (const auto code = ReadCommandLine("troupe-sim", Help(flags), flags, argc, argv)) return *code;
  if (arguments.trace) setenv("TROUPE_SIM_TRACE", "1", 1);
  const auto begin = std::chrono::steady_clock::now();
  Totals totals;
  if (arguments.jobs == 0) {
    for (uint64_t seed = arguments.first; seed <= arguments.last; ++seed) {
      const auto result = RunSeed(OptionsOf(arguments, seed));
      if (!result.problems.empty()) std::cerr << Report(arguments, result) << std::flush;
      const auto line = Line(result);
      Count(line.substr(0, line.size() - 1), totals);
    }
  } else {
    RunJobs(arguments, totals);
  }
  const double wall =
      std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count();
  std::sort(totals.failed.begin(), totals.failed.end());
  if (arguments.hash) {
    for (const auto& [seed, hash] : totals.hashes) {
      std::cout << absl::StrCat("seed ", seed, " hash ", absl::Hex(hash, absl::kZeroPad16), "\n");
    }
  }
  if (!arguments.quiet) {
    std::cout << absl::StrCat(totals.seeds, " seeds, ", totals.failed.size(), " failed; ",
                              totals.virtual_seconds, " s virtual in ", wall, " s; ",
                              totals.answered, " calls answered, ", totals.unknown, " not; ",
                              totals.beyond, " seeds beyond the fault budget, ", totals.lost,
                              " with lost shards\n");
  }
  if (arguments.json) {
    const Json sum = Json::Object({{"seeds", totals.seeds},
                                   {"failed", totals.failed},
                                   {"virtual_seconds", totals.virtual_seconds},
                                   {"wall_seconds", wall}});
    std::cout << sum.text() << "\n";
  }
  return totals.failed.empty() ? 0 : 1;
}

}  // namespace
}  // namespace troupe::sim

int main(int argc, char** argv) { return troupe::sim::Main(argc, argv); }
