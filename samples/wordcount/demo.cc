// demo: counts the words of real text on three node processes, and kills nodes meanwhile.
//
// Each distinct word has its own actor, which gets one call for each occurrence of the word. At the
// end, every count is compared with the result of tr, sort and uniq from coreutils: no answered
// call may be lost or counted twice.
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <iostream>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "kill_run.h"
#include "text.h"
#include "troupe/actors/client_access.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/task.h"
#include "troupe/runtime/uv_machine.h"

namespace {

using troupe::Json;

constexpr size_t kInFlight = 256;

constexpr char kUsage[] =
    "usage: demo [FLAG]... [FILE]...\n\n"
    "Counts the words of the files (default: /usr/share/common-licenses) on a cluster of real\n"
    "processes on loopback, kills nodes meanwhile, and compares with coreutils.\n\n";

struct Options {
  int kills = 2;
  KillRun::By by = KillRun::By::kKill;
  int nodes = 3;
  uint64_t seed = static_cast<uint64_t>(time(nullptr));
  bool json = false;
  bool keep = false;
  std::vector<std::string> files;
};

[[noreturn]] void Die(const std::string& message, int code) {
  std::fprintf(stderr, "demo: %s\n", message.c_str());
  std::exit(code);
}

// Reads the command line into `options`. Returns an exit code if the program must end now, for
// example after --help.
std::optional<int> ReadOptions(int argc, char** argv, Options& options) {
  troupe::Flags flags;
  flags.Number("kills", options.kills, {0}, "Nodes to kill with SIGKILL, one after the other.");
  flags.Add({"by", "WORD", "kill", "kill or crash",
             "With crash, a call to an actor with a bug crashes the nodes, and not SIGKILL."},
            [&options](const std::string& word) {
              options.by = word == "crash" ? KillRun::By::kCrash : KillRun::By::kKill;
              return word == "crash" || word == "kill";
            });
  flags.Number("nodes", options.nodes, {1}, "Processes of the cluster.");
  flags.Number("seed", options.seed, {0},
               "Chooses whom to kill, and when. If it is not given, the clock is the seed.");
  flags.Switch("json", options.json, "Prints one JSON object as the last line.");
  flags.Switch("keep", options.keep,
               "Leaves the cluster running at the end, and says how to talk to it.");
  flags.Words("expected a file or a flag, got", [&options](const std::string& word) {
    options.files.push_back(word);
    return !word.starts_with('-');
  });
  const std::string help = kUsage + flags.Help();
  if (const auto code = troupe::ReadCommandLine("demo", help, flags, argc, argv)) return code;
  if (options.files.empty()) options.files = FilesIn("/usr/share/common-licenses");
  if (options.kills > 0 && options.nodes < 3) {
    Die("a cluster that is to survive a kill needs at least 3 nodes", 2);
  }
  return std::nullopt;
}

// Shows one status line, which is rewritten in place on a terminal.
class Display {
 public:
  Display(troupe::Host& host, const Load& load, const troupe::Client& client)
      : host_(host), load_(load), access_(client), started_(host.clock().Now()), shown_(started_) {}

  void Say(const std::string& text) {
    Clear();
    std::printf("%8.2f  %s\n", absl::ToDoubleSeconds(host_.clock().Now() - started_), text.c_str());
    std::fflush(stdout);
  }

  void Show() {
    const absl::Time now = host_.clock().Now();
    if (!terminal_ && now - shown_ < absl::Seconds(1)) return;
    const double seconds = absl::ToDoubleSeconds(now - shown_);
    const double rate = static_cast<double>(load_.answered() - shown_answered_) / seconds;
    shown_ = now;
    shown_answered_ = load_.answered();
    const std::string line =
        absl::StrFormat("pass %d %3.0f%%  %d answered  %.0f calls/s  %s", load_.passes() + 1,
                        load_.progress() * 100, load_.answered(), rate, Members());
    if (!terminal_) return Say(line);
    Clear();
    std::printf("          %s", line.c_str());
    std::fflush(stdout);
    dirty_ = true;
  }

  absl::Duration interval() const {
    return terminal_ ? absl::Milliseconds(200) : absl::Milliseconds(1000);
  }

 private:
  std::string Members() const {
    if (!access_.map()) return "no cluster map yet";
    const auto cover = Cover(*access_.map());
    std::vector<std::string> parts;
    for (const auto& node : access_.map()->nodes) {
      parts.push_back(
          absl::StrCat(node.name, " ", troupe::Name(node.state), " ",
                       cover.primaries.count(node.name) ? cover.primaries.at(node.name) : 0));
    }
    return absl::StrCat("[", absl::StrJoin(parts, ", "), " shards; replicas ",
                        cover.fewest_replicas, "/", access_.map()->config.replicas, "]");
  }
  void Clear() {
    if (dirty_) std::printf("\r\033[K");
    dirty_ = false;
  }

  troupe::Host& host_;
  const Load& load_;
  const troupe::ClientAccess access_;
  const bool terminal_ = isatty(1) == 1;
  absl::Time started_;
  absl::Time shown_;
  uint64_t shown_answered_ = 0;
  bool dirty_ = false;
};

class Demo {
 public:
  Demo(troupe::UvMachine& machine, Options options, std::vector<std::string> words,
       std::string binary, std::string directory)
      : machine_(machine),
        host_(machine.control()),
        options_(std::move(options)),
        words_(std::move(words)),
        random_(options_.seed),
        cluster_({.binary = std::move(binary),
                  .directory = std::move(directory),
                  .places = ClusterProcesses::OnLoopback(options_.nodes),
                  .orphans = options_.keep ? Orphans::kLive : Orphans::kDie}),
        run_(host_, cluster_, words_, kInFlight,
             [this](const std::string& text) { display_->Say(text); }) {}

  int Run() {
    auto& scope = machine_.wait_scope();
    run_.Found().Wait(scope);
    load_ = &run_.load();
    display_.emplace(host_, *load_, run_.client());
    display_->Say(absl::StrFormat("%d nodes up, %d words in the text, seed %d", options_.nodes,
                                  words_.size(), options_.seed));
    began_ = host_.clock().Now();
    load_->Start();
    std::optional<troupe::Task<void>> shown = ShowLoop();
    KillAll().Wait(scope);
    run_.Sleep(absl::Seconds(1)).Wait(scope);
    load_->StopAfterPass();
    load_->Done().Wait(scope);
    seconds_ = absl::ToDoubleSeconds(host_.clock().Now() - began_);
    shown.reset();
    return Verify();
  }

 private:
  troupe::Task<void> ShowLoop() {
    for (;;) {
      display_->Show();
      auto slept = run_.Sleep(display_->interval());
      co_await slept;
    }
  }

  troupe::Task<void> KillAll() {
    for (int i = 0; i < options_.kills; ++i) {
      auto calm = run_.Sleep(absl::Milliseconds(1500 + static_cast<int64_t>(random_.Below(1000))));
      co_await calm;
      auto killed = run_.Kill(random_.Below(cluster_.nodes().size()), options_.by);
      kills_.push_back(co_await killed);
    }
  }

  int Verify() {
    display_->Say("reading every count back");
    auto expected = CountByCoreutils(options_.files);
    if (!expected.ok()) Die(std::string(expected.status().message()), 1);
    for (auto& [word, count] : *expected) count *= load_->passes();
    const size_t distinct = expected->size();
    const auto tally = run_.Compare(std::move(*expected)).Wait(machine_.wait_scope());
    Report(distinct, tally.lost, tally.doubled);
    if (options_.keep) {
      cluster_.Release();
    } else {
      cluster_.Stop();
    }
    return tally.lost == 0 && tally.doubled == 0 && load_->errors() == 0 ? 0 : 1;
  }

  void Report(size_t distinct, uint64_t lost, uint64_t doubled) {
    const double rate = static_cast<double>(load_->answered()) / seconds_;
    std::printf("\n%d calls answered in %.1f s (%.0f/s), %zu distinct words, %d pass%s\n",
                static_cast<int>(load_->answered()), seconds_, rate, distinct,
                static_cast<int>(load_->passes()), load_->passes() == 1 ? "" : "es");
    for (const auto& kill : kills_) {
      std::printf("killed %s%s: longest gap %.1f ms\n", kill.node.c_str(),
                  kill.coordinator ? " (coordinator)" : "", kill.gap_ms);
    }
    if (load_->errors() > 0) {
      std::printf("failed calls: %d, the last: %s\n", static_cast<int>(load_->errors()),
                  load_->last_error().c_str());
    }
    std::printf("against tr, sort and uniq -c: lost %d, doubled %d\n", static_cast<int>(lost),
                static_cast<int>(doubled));
    if (options_.keep) {
      std::printf("the cluster keeps running; see it with: troupe status --nodes %s\n",
                  absl::StrJoin(cluster_.addresses(), ",").c_str());
    }
    if (!options_.json) return;
    std::vector<Json> kills;
    for (const auto& kill : kills_) {
      kills.push_back(Json::Object({{"node", kill.node}, {"gap_ms", Json::Fixed(kill.gap_ms, 2)}}));
    }
    const Json json = Json::Object({{"answered", load_->answered()},
                                    {"distinct", distinct},
                                    {"lost", lost},
                                    {"doubled", doubled},
                                    {"kills", kills},
                                    {"seconds", Json::Fixed(seconds_, 2)},
                                    {"calls_per_second", Json::Fixed(rate, 0)}});
    std::printf("%s\n", json.text().c_str());
  }

  troupe::UvMachine& machine_;
  troupe::Host& host_;
  const Options options_;
  const std::vector<std::string> words_;
  troupe::Random random_;
  ClusterProcesses cluster_;
  KillRun run_;
  Load* load_ = nullptr;  // Owned by run_. Null until the calls begin.
  std::optional<Display> display_;
  std::vector<KillReport> kills_;
  absl::Time began_;
  double seconds_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  Options options;
  if (const auto code = ReadOptions(argc, argv, options)) return *code;
  auto words = ReadWords(options.files);
  if (!words.ok()) Die(std::string(words.status().message()), 2);
  if (words->empty()) Die("there are no words in the files given", 2);
#ifndef __OPTIMIZE__
  std::printf(
      "This build is not optimised, because that compiles much sooner. It is several times slower\n"
      "than troupe is. After `./dev build`, the demo uses the optimised build.\n\n");
#endif
  const auto binary =
      std::filesystem::canonical("/proc/self/exe").parent_path() / "troupe-wordcount";
  char directory[] = "/tmp/troupe-demo-XXXXXX";
  if (mkdtemp(directory) == nullptr) Die("cannot make a directory in /tmp for the logs", 1);
  troupe::SetStandardErrorLogLevel(troupe::LogLevel::kError);
  auto machine = troupe::UvMachine::Create({.node = "demo"});
  if (!machine.ok()) Die(std::string(machine.status().message()), 1);
  try {
    Demo demo(**machine, options, std::move(*words), binary.string(), directory);
    const int code = demo.Run();
    if (code == 0 && !options.keep) std::filesystem::remove_all(directory);
    return code;
  } catch (const troupe::Error& e) {
    Die(absl::StrCat(e.what(), "; the logs of the nodes are in ", directory), 1);
  } catch (std::exception& e) {
    Die(absl::StrCat(e.what(), "; the logs of the nodes are in ", directory), 1);
  }
}
