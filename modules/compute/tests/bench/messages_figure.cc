// Runs mpi_loops.cc with troupe and with Open MPI, in alternating rounds.
#include <array>
#include <filesystem>

#include "absl/strings/str_format.h"
#include "bench/rounds.h"
#include "bench/server_process.h"
#include "field_figures.h"

namespace {

struct MessageLoop {
  const char* name;
  const char* unit;
  Result::Bound bound = Result::Bound::kAtMost;
};
constexpr MessageLoop kLoops[] = {{"round-trip-8B", "us"},
                                  {"stream-64KiB", "GB/s", Result::Bound::kAtLeast},
                                  {"stream-4MiB", "GB/s", Result::Bound::kAtLeast},
                                  {"all-reduce-8B", "us"},
                                  {"all-reduce-16MiB", "ms"}};
template <typename T>
using PerLoop = std::array<T, std::size(kLoops)>;

// Runs a shell command in which $0 is the folder of this program.
void AddRound(const std::string& command, PerLoop<Rounds>& loops) {
  const auto bin = std::filesystem::canonical("/proc/self/exe").parent_path();
  ChildProcess run({"sh", "-c", "exec </dev/null; " + command, bin}, -1);
  for (Rounds& rounds : loops) rounds.push_back(run.ReadNumber());
  run.AwaitEnd();
}

void Compare(const std::string& way, const std::string& our_flags, const std::string& their_flags,
             const PerLoop<std::optional<double>>& targets, int rounds, Report& report) {
  PerLoop<Rounds> ours, theirs;
  for (int round = 0; round < rounds; ++round) {
    AddRound(
        R"(certs=$(mktemp -d); trap 'rm -r "$certs"' EXIT; "$0"/troupe certs "$certs/c" >/dev/null; )"
        "\"$0\"/troupe run --quiet --restarts-max 0 -n 2 " +
            our_flags + " \"$0\"/troupe-bench-mpi",
        ours);
    AddRound("mpirun.openmpi --allow-run-as-root --use-hwthread-cpus -n 2 " + their_flags +
                 " \"$0\"/troupe-bench-openmpi",
             theirs);
  }
  for (size_t i = 0; i < ours.size(); ++i) {
    const std::string name = "field/" + way + "/" + kLoops[i].name;
    report.Add(Summary(name + "/troupe", ours[i], kLoops[i].unit));
    report.Add(Summary(name + "/mpi", theirs[i], kLoops[i].unit));
    report.Add(
        Summary(name + "/over_mpi", Ratios(ours[i], theirs[i]), "x", targets[i], kLoops[i].bound));
  }
}

}  // namespace

void MeasureMessages(const FieldSettings& settings, Report& report) {
  report.Begin("Two ranks on one machine, beside Open MPI with its default transport");
  Compare("here", "", "", {2, 0.8, 0.8}, settings.rounds, report);

  // In place of ssh, a shell function gives processor N to the "machine" 127.35.N.1. On the
  // loopback address, only --certs brings TLS.
  report.Begin("Two ranks as on two machines, with TLS, beside Open MPI over TCP without TLS");
  const std::string machines = absl::StrFormat(
      "--certs \"$certs/c\" --hosts 127.35.%d.1,127.35.%d.1 "
      R"(--ssh 'on() { exec taskset -c $(echo $1 | cut -d. -f3) sh -c "$2"; }; on')",
      Processors().at(0), Processors().at(1));
  Compare("tls", machines, "--mca pml ob1 --mca btl self,tcp --mca btl_tcp_if_include lo", {1.5},
          settings.rounds, report);
}
