// The time from `kill -9` of a node until all ranks are at work again.
#include <algorithm>
#include <chrono>
#include <stdexcept>
#include <thread>

#include "absl/strings/str_format.h"
#include "bench/rounds.h"
#include "bench/stopwatch.h"
#include "field_cluster.h"
#include "field_figures.h"

namespace {

constexpr int kSteppingRanks = 6;
constexpr size_t kStateBytes = 64 << 10;
constexpr uint64_t kStepsPerSave = 20;
constexpr double kSaveSecondsMax = 20;

// All processes of a machine share this clock.
double ClockSeconds() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

// Runs in each rank (process of a parallel job). Loops until a node dies and the ranks restart.
// After the restart, sets the present time as the rank's result.
void MakeSteps(troupe::Rank& me) {
  std::vector<uint64_t> state(kStateBytes / sizeof(uint64_t));
  for (uint64_t step = me.Restore(state).value_or(0);; ++step) {
    if (state.back() != step || (me.restarts() > 0 && step == 0)) {
      throw std::runtime_error("a rank has not got its saved state back");
    }
    if (me.restarts() > 0) return me.SetResult(absl::StrFormat("%.6f", ClockSeconds()));
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    if (++state.back() % kStepsPerSave == 0) me.Save(step + 1, state);
  }
}

double RecoverySeconds(size_t victim, int round) {
  FieldCluster cluster;
  const troupe::Team team(cluster.client(), "steps");
  cluster.Wait(team.Start({.function = "steps", .ranks = kSteppingRanks}));
  for (const Stopwatch watch; !cluster.Wait(team.Status()).saved_step;) {
    if (watch.seconds() > kSaveSecondsMax) throw std::runtime_error("the team saves no step");
    cluster.Sleep(absl::Milliseconds(10));
  }
  // Vary the delay, so that each round kills the node at a different point between two checkpoints.
  cluster.Sleep(absl::Milliseconds(200 + 7 * round));
  const double killed = ClockSeconds();
  cluster.Kill(victim);
  double last = 0;
  for (const std::string& result : cluster.Wait(team.Wait()).results) {
    last = std::max(last, std::stod(result));
  }
  if (last < killed) throw std::runtime_error("the team has started again before the kill");
  return last - killed;
}

}  // namespace

void AddSteps(troupe::Program& program) { program.Team("steps", MakeSteps); }

void MeasureRecovery(const FieldSettings& settings, Report& report) {
  report.Begin("From kill -9 of one of three nodes until all six ranks are at work again");
  std::vector<Rounds> times(FieldCluster::kNodes);
  for (int round = 0; round < settings.rounds; ++round) {
    for (size_t victim = 0; victim < times.size(); ++victim) {
      times[victim].push_back(RecoverySeconds(victim, round));
    }
  }
  for (size_t victim = 0; victim < times.size(); ++victim) {
    report.Add(Summary("field/recovery/" + FieldCluster::NameOf(victim), times[victim], "s", 0.5));
  }
}
