#include "replicated_bench.h"

#include <map>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "bench.capnp.h"
#include "bench_cluster.h"
#include "closed_loop.h"
#include "figures.h"
#include "kj/debug.h"
#include "peers/typed_echo.h"
#include "server_process.h"
#include "sizes.h"

namespace {

constexpr size_t kEchoBytes = 16;
constexpr size_t kWidths[] = {1, 64, 256};

// The results of all rounds with the same number of concurrent callers.
struct Series {
  std::vector<double> echo_p50, echo_p99, add_p50, add_p99, adds_per_second;
};

class ReplicatedBench {
 public:
  ReplicatedBench(const BenchSettings& settings, Report& report)
      : settings_(settings), report_(report), cluster_(settings, PinnedPlaces(kNodes)) {}

  void Run() {
    const bool quick = settings_.length == Length::kQuick;
    const int rounds = quick ? kQuickRounds : kRounds;
    const double seconds = quick ? kQuickSeconds : kRoundSeconds;
    Explain(rounds, seconds);
    const Pinned pinned(ClientCpu());
    auto echo = cluster_.client().Get<Echo>(cluster_.NewAffinity());
    auto counter = cluster_.client().Get<Counter>(cluster_.NewAffinity());
    for (size_t width : kWidths) Measure(echo, counter, width, kQuickSeconds);
    series_.clear();  // Drops the results of the warm-up.
    for (int round = 0; round < rounds; ++round) {
      for (size_t width : kWidths) Measure(echo, counter, width, seconds);
    }
    auto count = counter.valueRequest().send().wait(cluster_.scope()).getValue();
    KJ_REQUIRE(count == added_, "the counter is not what was added", count, added_);
    for (size_t width : kWidths) Compare(width);
  }

 private:
  void Explain(int rounds, double seconds) {
    report_.Begin(absl::StrFormat(
        "replicated: one counter actor on %d node processes, 1 worker each; %d interleaved rounds "
        "of %g s",
        kNodes, rounds, seconds));
    report_.Say(
        "Client and primary are on a processor each, the followers not on the primary's: every");
    report_.Say("  message goes from one processor to another, as it would between machines.");
    report_.Say(
        "Latency is that of one call in a closed loop of N callers, each with one call open.");
    report_.Say("round_trips: p50 of an add over twice the p50 of a 16 B echo (read-only, not");
    report_.Say("  replicated) on the same node, made by as many callers in the same round: like");
    report_.Say("  with like, the queue for the one actor included on both sides.");
    report_.Say(
        "sequential_round_trips: the same over twice the echo of a single caller. With many");
    report_.Say(
        "  callers this counts the wait in the queue of the one actor, which one call a time");
    report_.Say("  serves; adds of a loop turn share one batch to the followers.");
  }

  void Measure(Echo::Client& echo, Counter::Client& counter, size_t width, double seconds) {
    auto call_echo = [&echo](uint64_t sequence) {
      return CallEcho(echo.echoRequest(EchoSize(kEchoBytes)), sequence, kEchoBytes);
    };
    auto add = [this, &counter](uint64_t) {
      ++added_;
      auto request = counter.addRequest();
      request.setBy(1);
      return request.send().ignoreResult();
    };
    auto& series = series_[width];
    auto echoed = ClosedLoop(call_echo, width, Latencies::kKeep).Run(cluster_.scope(), seconds);
    series.echo_p50.push_back(Quantile(echoed.latencies_us, 0.5));
    series.echo_p99.push_back(Quantile(echoed.latencies_us, 0.99));
    auto added = ClosedLoop(add, width, Latencies::kKeep).Run(cluster_.scope(), seconds);
    series.add_p50.push_back(Quantile(added.latencies_us, 0.5));
    series.add_p99.push_back(Quantile(added.latencies_us, 0.99));
    series.adds_per_second.push_back(static_cast<double>(added.calls) / added.seconds);
  }

  void Compare(size_t width) {
    const std::string name =
        absl::StrCat("replicated/", width, width == 1 ? "_caller" : "_callers");
    const auto& series = series_.at(width);
    auto say = [&](const std::string& what, const std::vector<double>& values,
                   const std::string& unit) {
      report_.Add(
          {absl::StrCat(name, "/", what), Median(values), unit, std::nullopt, Spread(values)});
    };
    say("echo_p50", series.echo_p50, "us");
    say("echo_p99", series.echo_p99, "us");
    say("add_p50", series.add_p50, "us");
    say("add_p99", series.add_p99, "us");
    say("adds", series.adds_per_second, "calls/s");
    const double p50 = Median(series.add_p50), p99 = Median(series.add_p99);
    const double trips = 2 * Median(series.echo_p50);
    const double alone = 2 * Median(series_.at(1).echo_p50);
    report_.Add(
        {name + "/round_trips", p50 / trips, "x two", 2.0,
         absl::StrFormat("p99 over two of p99: %.2f", p99 / (2 * Median(series.echo_p99)))});
    report_.Add({name + "/sequential_round_trips", p50 / alone, "x two", std::nullopt,
                 absl::StrFormat("p99: %.2f", p99 / alone)});
  }

  const BenchSettings& settings_;
  Report& report_;
  BenchCluster cluster_;
  std::map<size_t, Series> series_;  // Results by number of concurrent callers.
  uint64_t added_ = 0;
};

}  // namespace

void RunReplicatedBench(const BenchSettings& settings, Report& report) {
  ReplicatedBench(settings, report).Run();
}
