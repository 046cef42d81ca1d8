// troupe-bench-field: measures teams, blobs, bags and MapReduce. The nodes of the measured clusters
// are further processes of this same program.
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <optional>
#include <string>
#include <vector>

#include "field_cluster.h"
#include "field_figures.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"

namespace {

constexpr char kFieldUsage[] = R"(usage: ./dev bench field [FIGURE]... [FLAG]...

  blob         256 MiB from another node, beside raw TCP
  tasks        empty tasks per second
  words        word count on one and more cores, beside a plain loop
  recovery     the time from kill -9 of a node until all ranks are at work again

Without a name, all figures are measured. Each line shows the median of the rounds, and in brackets
the least and the greatest value. The exit code is 1 if a median misses its target.

)";

struct Figure {
  const char* name;
  void (*measure)(const FieldSettings&, Report&);
};
constexpr Figure kFigures[] = {{"blob", MeasureBlob},
                               {"tasks", MeasureTasks},
                               {"words", MeasureWordCount},
                               {"recovery", MeasureRecovery}};

struct FieldCommand {
  FieldSettings settings;
  std::vector<Figure> chosen;
  bool json = false;
};

int RunNode(int argc, char** argv) {
  troupe::Program program;
  for (auto add : {AddBlobFetch, AddEmptyTasks, AddWordCount, AddSteps}) add(program);
  return program.Run(argc, argv);
}

// Returns an exit code if the program must end now.
std::optional<int> ReadCommand(int argc, char** argv, FieldCommand& out) {
  bool quick = false;
  troupe::Flags flags;
  flags.Switch("json", out.json, "Prints one JSON object as the last line.");
  flags.Switch("quick", quick, "Only one round: to see that it works, not for figures.");
  flags.Number("rounds", out.settings.rounds, {1, 100}, "How often each figure is measured.");
  flags.Text("text", "FILE", out.settings.text,
             "Counts the words of this file, not of a random text.");
  flags.Words("there is no figure", [&out](const std::string& word) {
    const Figure* const found = std::ranges::find(kFigures, word, &Figure::name);
    if (found != std::end(kFigures)) out.chosen.push_back(*found);
    return found != std::end(kFigures);
  });
  const auto code = troupe::ReadCommandLine("bench", kFieldUsage + flags.Help(), flags, argc, argv);
  if (quick) out.settings.rounds = 1;
  if (out.chosen.empty()) out.chosen.assign(std::begin(kFigures), std::end(kFigures));
  return code;
}

// Returns false, and says why, if the figure could not be measured.
bool Measure(const Figure& figure, const FieldSettings& settings, Report& report) {
  try {
    figure.measure(settings, report);
    return true;
  } catch (const kj::Exception& e) {
    std::fprintf(stderr, "bench: %s: %s\n", figure.name, troupe::Words(e).c_str());
  } catch (const std::exception& e) {
    std::fprintf(stderr, "bench: %s: %s\n", figure.name, e.what());
  }
  return false;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc > 1 && std::string(argv[1]) == kNodeCommand) return RunNode(argc - 1, argv + 1);
  FieldCommand command;
  if (const auto code = ReadCommand(argc, argv, command)) return *code;
  std::signal(SIGPIPE, SIG_IGN);
  troupe::SetStandardErrorLogLevel(troupe::LogLevel::kError);
  Report report;
  bool measured = true;
  for (const Figure& figure : command.chosen) measured &= Measure(figure, command.settings, report);
  const char* const verdict = report.all_met() ? "every target met" : "some targets were missed";
  std::printf("\n%s\n", measured ? verdict : "some figures could not be measured");
  if (command.json) std::printf("%s\n", report.Json().c_str());
  return measured && report.all_met() ? 0 : 1;
}
