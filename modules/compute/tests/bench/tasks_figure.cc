// Measures how many empty tasks per second a Bag (a distributed task queue) completes.
#include <numeric>
#include <stdexcept>

#include "bench/rounds.h"
#include "bench/stopwatch.h"
#include "field_cluster.h"
#include "field_figures.h"
#include "troupe/compute/bag.h"

void AddEmptyTasks(troupe::Program& program) {
  program.Tasks("empty", [](uint64_t input) { return input; });
}

void MeasureTasks(const FieldSettings& settings, Report& report) {
  report.Begin("50,000 empty tasks on three nodes, from Open() until the client has all results");
  std::vector<uint64_t> inputs(50'000);
  std::iota(inputs.begin(), inputs.end(), 0);
  FieldCluster cluster;
  const auto rate = [&](const std::string& name, const troupe::BagOptions& options) {
    const troupe::Bag bag(cluster.client(), name);
    const Stopwatch watch;
    cluster.Wait(bag.Open(options));
    const std::vector<uint64_t> results = cluster.Wait(bag.Map<uint64_t>(inputs));
    const double seconds = watch.seconds();
    if (results != inputs) throw std::runtime_error("a bag has returned wrong results");
    cluster.Wait(bag.Erase());
    return static_cast<double>(inputs.size()) / seconds;
  };
  Rounds rates;
  for (int round = 0; round < settings.rounds; ++round) {
    rates.push_back(rate("empty-" + std::to_string(round), {.function = "empty"}));
  }
  report.Add(Summary("field/tasks/empty", rates, "tasks/s"));
}
