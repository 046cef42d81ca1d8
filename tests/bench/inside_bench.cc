#include "inside_bench.h"

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "actor_pair.h"
#include "bench_cluster.h"
#include "closed_loop.h"
#include "figures.h"
#include "idle_node.h"
#include "peers/peer_programs.h"
#include "peers/typed_echo.h"
#include "server_process.h"
#include "sizes.h"
#include "stopwatch.h"

namespace {

// The client keeps this many calls to the driver actor open, so that the driver never waits for the
// client. Each of them can queue kCallsPerTurn one-way calls in the driver's outbox, so more than
// four could overflow it.
constexpr size_t kOpenTurns = 3;
constexpr double kToldAwayUs = 1e6 / 300000;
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
  // troupe is compared with raw TCP and, unless `peers` is null, with the programs in `peers`.
  InsideBench(const BenchSettings& settings, Report& report, const PeerPrograms* peers)
      : settings_(settings),
        report_(report),
        peers_(peers),
        prefix_(peers ? "peers/" : "inside/"),
        rounds_(settings.length == Length::kQuick ? kQuickRounds : kRounds),
        seconds_(settings.length == Length::kQuick ? kQuickSeconds : kRoundSeconds) {}

  void Run() {
    Explain();
    WithinShard(1, "1_node", 0.8);
    WithinShard(kNodes, "3_nodes", 1);
    ToldToOtherNode();
    BetweenWorkers();
    if (peers_) Remote();
    if (peers_) Replicated();
    HeavyState();
    Bulk();
  }

 private:
  void Explain() {
    report_.Begin(
        absl::StrFormat("%s: time per call; median [least..most] of %d interleaved rounds of %g s",
                        peers_ ? "peers" : "inside", rounds_, seconds_));
    report_.Say(absl::StrFormat(
        "An actor makes %d calls in each turn. The client measures until the changes of these",
        kCallsPerTurn));
    report_.Say("  calls are replicated. over_X: troupe's time divided by the time of X.");
  }

  void WithinShard(int nodes, const std::string& where, double change_over_caf) {
    BenchCluster cluster(settings_, PinnedPlaces(nodes));
    ActorPair pair(cluster, Distance::kSameShard);
    const auto caf = [this](double seconds) { return peers_->CafRequest(seconds); };
    const auto erlang = [this](double seconds) { return peers_->ErlangSend(seconds); };
    Measure("read/" + where, Turns(cluster, [&] { return pair.Looks(kCallsPerTurn); }),
            IfPeers({{"caf", caf, 0.5}}));
    Measure("change/" + where, Turns(cluster, [&] { return pair.Adds(kCallsPerTurn); }),
            IfPeers({{"caf", caf, change_over_caf}}));
    Measure("told/" + where, Turns(cluster, [&] { return pair.Tells(kCallsPerTurn); }),
            IfPeers({{"erlang", erlang, 4}}));
    pair.Check();
  }

  void ToldToOtherNode() {
    BenchCluster cluster(settings_, PinnedPlaces(kNodes));
    ActorPair pair(cluster, Distance::kOtherNode);
    Measure("told/other_node", Turns(cluster, [&] { return pair.Tells(kCallsPerTurn); }), {},
            kToldAwayUs);
    pair.Check();
  }

  void BetweenWorkers() {
    BenchCluster cluster(settings_, ClusterProcesses::OnLoopback(1), {"--workers", "2"});
    ActorPair pair(cluster, Distance::kOtherWorker);
    const auto caf = [this](double seconds) { return peers_->CafWithTwoWorkers(seconds); };
    Measure("two_workers/64", Turns(cluster, [&] { return pair.Adds(kCallsPerTurn, 64); }),
            IfPeers({{"caf", caf, 1}}));
    pair.Check();
  }

  void Remote() {
    BenchCluster cluster(settings_, PinnedPlaces(1));
    auto echo = cluster.client().Get<Echo>("echo");
    const auto call = [&](uint64_t sequence) {
      return CallEcho(echo.echoRequest(EchoSize(16)), sequence, 16);
    };
    const auto erlang = peers_->ServeErlang(), caf = peers_->Serve("caf"),
               grpc = peers_->Serve("grpc");
    Measure("remote/16B/256", Calls(cluster, call, 256),
            {{"erlang", [&](double s) { return peers_->CallErlang(erlang.port(), s); }, 1. / 4},
             {"caf", [&](double s) { return peers_->Call("caf", caf.port(), s); }, 1. / 4},
             {"grpc", [&](double s) { return peers_->Call("grpc", grpc.port(), s); }, 1. / 8}});
  }

  void Replicated() {
    BenchCluster cluster(settings_, PinnedPlaces(kNodes));
    ActorPair pair(cluster, Distance::kSameShard);
    const auto add = [&](uint64_t) { return pair.AddFromClient().AsPromise(); };
    const RedisServers redis = peers_->ServeRedis();
    Measure("replicated/1_caller", Calls(cluster, add, 1),
            {{"redis", [&](double s) { return peers_->Call("redis", redis.port, s); }, 1}});
    pair.Check();
  }

  void HeavyState() {
    BenchCluster cluster(settings_, PinnedPlaces(kNodes));
    auto heavy = cluster.client().Get<Heavy>(cluster.NewAffinity());
    heavy.Fill(kHeavyBytes).Wait(cluster.scope());
    const auto add = [&](uint64_t) { return heavy.Add(1).AsPromise().ignoreResult(); };
    Measure("change_of_1MB/3_nodes", Calls(cluster, add, 1), {}, kHeavyUs);
  }

  void Bulk() {
    BenchCluster cluster(settings_, PinnedPlaces(1));
    const ServerProcess sink({settings_.programs + "/troupe-bench-peer", "sink"}, ServerCpu());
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

  // Returns a workload that measures the time per call between actors. Each `turn` makes the driver
  // actor send kCallsPerTurn calls. Turns are long and overlap, so the measurement lasts until all
  // turns that have begun are finished, and counts them all.
  static Workload Turns(BenchCluster& cluster, std::function<troupe::Task<void>()> turn) {
    return [&cluster, turn](double seconds) {
      uint64_t turns = 0;
      const auto call = [&](uint64_t) { return ++turns, turn().AsPromise(); };
      const Stopwatch watch;
      Calls(cluster, call, kOpenTurns)(seconds);
      return watch.seconds() * 1e6 / static_cast<double>(turns * kCallsPerTurn);
    };
  }

  std::vector<Rival> IfPeers(std::vector<Rival> rivals) const {
    return peers_ ? rivals : std::vector<Rival>();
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
    const std::string name = prefix_ + what;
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
  const PeerPrograms* const peers_;
  const std::string prefix_;
  const int rounds_;
  const double seconds_;
};

}  // namespace

void RunInsideBench(const BenchSettings& settings, Report& report) {
  InsideBench(settings, report, nullptr).Run();
  MeasureIdleNode(settings, report);
}

void RunPeersBench(const BenchSettings& settings, Report& report) {
  const PeerPrograms peers(settings);
  InsideBench(settings, report, &peers).Run();
}
