#include "inside_bench.h"

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "bench_cluster.h"
#include "closed_loop.h"
#include "figures.h"
#include "idle_node.h"
#include "inside.troupe.h"
#include "peers/libuv_sink.h"
#include "server_process.h"
#include "sizes.h"
#include "stopwatch.h"

namespace {

constexpr double kWarmUpSeconds = 0.03;
constexpr uint64_t kHeavyBytes = 1000000;
constexpr double kHeavyUs = 300;
// A call may have at most 8 MiB including its headers, so the payload must be a little smaller.
constexpr size_t kLargeCallBytes = (8 << 20) - kSinkPieceBytes;
constexpr size_t kWindowPieces = 16;
constexpr double kBulkOverRaw = 1 / 0.7;

// Works for about the given number of seconds, and returns microseconds per operation.
using Workload = std::function<double(double seconds)>;

struct Rival {
  std::string name;
  Workload workload;
  double target;  // The limit for troupe's time divided by the rival's time.
};

class InsideBench {
 public:
  InsideBench(const BenchSettings& settings, Report& report)
      : settings_(settings),
        report_(report),
        rounds_(settings.length == Length::kQuick ? kQuickRounds : kRounds),
        seconds_(settings.length == Length::kQuick ? kQuickSeconds : kRoundSeconds) {}

  void Run() {
    report_.Begin(absl::StrFormat(
        "inside: time per call; median [least..most] of %d interleaved rounds of %g s", rounds_,
        seconds_));
    report_.Say("over_X: troupe's time divided by the time of X.");
    HeavyState();
    Bulk();
  }

 private:
  void HeavyState() {
    BenchCluster cluster(settings_, PinnedPlaces(kNodes));
    auto heavy = cluster.client().Get<Heavy>(cluster.NewAffinity());
    heavy.Fill(kHeavyBytes).Wait(cluster.scope());
    const auto add = [&](uint64_t) { return heavy.Add(1).AsPromise().ignoreResult(); };
    Measure("change_of_1MB/3_nodes", Calls(cluster, add, 1), {}, kHeavyUs);
  }

  void Bulk() {
    BenchCluster cluster(settings_, PinnedPlaces(1));
    const ServerProcess sink({settings_.programs + "/troupe-bench-sink"}, ServerCpu());
    const auto raw = [&](size_t bytes, size_t width) {
      return Rival{"libuv",
                   [&sink, bytes, width](double seconds) {
                     const Pinned pinned(ClientCpu());
                     return MeasureLibuvSink(sink.port(), bytes, width, seconds);
                   },
                   kBulkOverRaw};
    };
    auto target = cluster.client().Get<Target>("bulk");
    const std::string large(kLargeCallBytes, 'x'), piece(kSinkPieceBytes, 'x');
    const auto write = [&](uint64_t) { return target.Write(large).AsPromise(); };
    Measure("bulk/8MiB_call", Calls(cluster, write, 1), {raw(large.size(), 1)});

    Target::Writer stream(target, {.bytes = troupe::kStreamBytesMax, .calls = kWindowPieces});
    const auto streamed = [&](double seconds) {
      uint64_t pieces = 0;
      const auto write_piece = [&](uint64_t) { return ++pieces, stream.Write(piece).AsPromise(); };
      const Stopwatch watch;
      Calls(cluster, write_piece, 1)(seconds);
      stream.Done().Wait(cluster.scope());
      return watch.seconds() * 1e6 / static_cast<double>(pieces);
    };
    Measure("bulk/64KiB_stream", streamed, {raw(piece.size(), kWindowPieces)});
  }

  // Returns a workload in which the client keeps `width` calls open.
  template <typename Call>
  static Workload Calls(BenchCluster& cluster, Call call, size_t width) {
    return [&cluster, call, width](double seconds) {
      const Pinned pinned(ClientCpu());
      return ClosedLoop(call, width, Latencies::kIgnore)
          .Run(cluster.scope(), seconds)
          .us_per_call();
    };
  }

  // Runs troupe's workload and those of the rivals alternately, because the speed of a shared
  // machine changes from second to second.
  void Measure(const std::string& what, const Workload& workload, const std::vector<Rival>& rivals,
               std::optional<double> target_us = std::nullopt) {
    std::vector<double> ours;
    std::vector<std::vector<double>> theirs(rivals.size());
    workload(kWarmUpSeconds);
    for (int round = 0; round < rounds_; ++round) {
      ours.push_back(workload(seconds_));
      for (size_t i = 0; i < rivals.size(); ++i) theirs[i].push_back(rivals[i].workload(seconds_));
    }
    const std::string name = "inside/" + what;
    report_.Add({name, Median(ours), "us/call", target_us, Spread(ours)});
    for (size_t i = 0; i < rivals.size(); ++i) {
      report_.Add({absl::StrCat(name, "/over_", rivals[i].name), Median(ours) / Median(theirs[i]),
                   "x", rivals[i].target,
                   absl::StrFormat("of minima %.3g; %s: %s us", Least(ours) / Least(theirs[i]),
                                   rivals[i].name, Spread(theirs[i]))});
    }
  }

  const BenchSettings& settings_;
  Report& report_;
  const int rounds_;
  const double seconds_;
};

}  // namespace

void RunInsideBench(const BenchSettings& settings, Report& report) {
  InsideBench(settings, report).Run();
  MeasureIdleNode(settings, report);
}
