// Measures a round trip and an all-reduce between two ranks, with troupe and with Open MPI.
#include <filesystem>
#include <stdexcept>

#include "absl/strings/str_format.h"
#include "field_cluster.h"
#include "field_figures.h"
#include "message_loops.h"
#include "rounds.h"

namespace {

class TroupeRanks {
 public:
  explicit TroupeRanks(troupe::Rank& me) : me_(me) {}
  int index() const { return me_.index(); }
  void Send(uint64_t number) { me_.Send(1 - index(), number); }
  void Receive(uint64_t& number) { me_.Receive(1 - index(), number); }
  void Barrier() { me_.Barrier(); }
  void Sum(std::vector<double>& numbers) { me_.AllReduce(numbers, troupe::kSum); }

 private:
  troupe::Rank& me_;
};

double MpiSeconds(const std::string& loop) {
  const auto peer =
      std::filesystem::canonical("/proc/self/exe").replace_filename("troupe-bench-mpi");
  if (!std::filesystem::exists(peer)) {
    throw std::runtime_error(peer.string() + " is missing; ./dev bench field builds it");
  }
  ChildProcess mpirun({"mpirun.openmpi", "--allow-run-as-root", "--use-hwthread-cpus",
                       "--oversubscribe", "--stdin", "none", "--mca", "pml", "ob1", "--mca", "btl",
                       "self,tcp", "--mca", "btl_tcp_if_include", "lo", "-np", "2", peer, loop},
                      -1);
  const double seconds = mpirun.ReadNumber();
  mpirun.AwaitEnd();
  return seconds;
}

// `scale` converts seconds to `unit`.
void Compare(const std::string& loop, double scale, const std::string& unit, double target,
             const FieldSettings& settings, Report& report) {
  FieldCluster cluster;
  Rounds ours, theirs;
  for (int round = 0; round < settings.rounds; ++round) {
    ours.push_back(scale * cluster.RunPair("loop", loop));
    theirs.push_back(scale * MpiSeconds(loop));
  }
  report.Add(Summary("field/" + loop + "/troupe", ours, unit));
  report.Add(Summary("field/" + loop + "/mpi", theirs, unit));
  report.Add(Summary("field/" + loop + "/over_mpi", Ratios(ours, theirs), "x", target));
}

}  // namespace

void AddMessageLoops(troupe::Program& program) {
  program.Team("loop", [](troupe::Rank& me) {
    TroupeRanks ranks(me);
    me.SetResult(absl::StrFormat("%.9g", LoopSeconds(me.arguments().at(0), ranks)));
  });
}

void MeasureRoundTrip(const FieldSettings& settings, Report& report) {
  report.Begin("Round trip of 8 bytes between ranks on two nodes, beside Open MPI over TCP");
  Compare("round-trip", 1e6, "us", 1.43, settings, report);  // 20 us where Open MPI takes 14 us.
}

void MeasureAllReduce(const FieldSettings& settings, Report& report) {
  report.Begin("All-reduce of 16 MiB of doubles, in place, on two nodes, beside Open MPI over TCP");
  Compare("all-reduce", 1e3, "ms", 1, settings, report);
}
