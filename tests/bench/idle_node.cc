#include "idle_node.h"

#include <unistd.h>

#include <fstream>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "bench_cluster.h"
#include "figures.h"
#include "server_process.h"
#include "stopwatch.h"

namespace {

constexpr int kIdleNodes = 12;
constexpr double kIdleMegabytes = 20;
constexpr double kIdlePercent = 0.3;

double ResidentMegabytes(pid_t pid) {
  double all_pages = 0, resident_pages = 0;
  std::ifstream(absl::StrCat("/proc/", pid, "/statm")) >> all_pages >> resident_pages;
  return resident_pages * getpagesize() / 1e6;
}

}  // namespace

void MeasureIdleNode(const BenchSettings& settings, Report& report) {
  const absl::Duration length = absl::Seconds(settings.length == Length::kQuick ? 2 : 10);
  BenchCluster cluster(settings, ClusterProcesses::OnLoopback(kIdleNodes));
  cluster.Disconnect();
  // The nodes first finish the work of their start.
  absl::SleepFor(length);
  std::vector<double> percent, megabytes;
  const Stopwatch watch;
  for (const auto& node : cluster.nodes()) percent.push_back(ProcessorSeconds(node.pid));
  absl::SleepFor(length);
  for (size_t i = 0; i < percent.size(); ++i) {
    const pid_t pid = cluster.nodes()[i].pid;
    percent[i] = 100 * (ProcessorSeconds(pid) - percent[i]) / watch.seconds();
    megabytes.push_back(ResidentMegabytes(pid));
  }
  report.Add({"inside/idle_node_of_12/resident", Median(megabytes), "MB", kIdleMegabytes,
              Spread(megabytes) + " of the nodes"});
  report.Add({"inside/idle_node_of_12/processor", Median(percent), "%", kIdlePercent,
              Spread(percent) + " of the nodes"});
}
