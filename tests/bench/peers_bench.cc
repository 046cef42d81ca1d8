#include "peers_bench.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "absl/strings/str_format.h"
#include "peers/caf_peer.h"
#include "peers/clerk_cluster.h"
#include "peers/redis_peer.h"
#include "rounds.h"

namespace {

constexpr int kPeerRounds = 5;

constexpr Jobs kPingPong = {.kind = JobKind::RING, .clerks = 2};
constexpr Jobs kRing = {.kind = JobKind::RING, .clerks = kClerks};
constexpr Jobs kCounting = {.kind = JobKind::FORK, .clerks = 1, .calls = 50, .width = 40};
constexpr Jobs kForkJoin = {.kind = JobKind::FORK, .clerks = kClerks, .calls = 50, .width = 40};
constexpr Jobs kBig = {.kind = JobKind::BIG, .clerks = kClerks, .calls = 51, .width = 120};
constexpr Jobs kBank = {.kind = JobKind::BANK, .clerks = kClerks, .calls = 2, .width = 500};

constexpr RedisLoad kPipelined = {.connections = 4, .depth = 64, .replicas = 2};

// A number that a row takes from each round.
struct PeerFigure {
  const char* suffix;
  const char* unit;
  Result::Bound bound;
  double (*of)(const LoopResult&);
};
constexpr PeerFigure kRate = {"", "calls/s", Result::Bound::kAtLeast,
                              [](const LoopResult& r) { return 1e6 / r.us_per_call(); }};
constexpr PeerFigure kP50 = {"/p50", "us", Result::Bound::kAtMost,
                             [](const LoopResult& r) { return Median(r.latencies_us); }};
constexpr PeerFigure kP99 = {"/p99", "us", Result::Bound::kAtMost,
                             [](const LoopResult& r) { return Quantile(r.latencies_us, 0.99); }};

struct Entrant {
  const char* name;
  std::function<LoopResult()> round;
};

class PeersBench {
 public:
  PeersBench(const BenchSettings& settings, Report& report)
      : settings_(settings),
        report_(report),
        rounds_(settings.length == Length::kQuick ? 1 : kPeerRounds),
        seconds_(settings.length == Length::kQuick ? kQuickSeconds : kRoundSeconds) {}

  void Run() {
    report_.Begin(
        absl::StrFormat("peers: the first figure over the second; medians [least..most] of %d "
                        "rounds of %g s in turn",
                        rounds_, seconds_));
    if (Row("caf/ping_pong")) BesideCaf(kPingPong);
    if (Row("caf/ring")) BesideCaf(kRing);
    if (Row("caf/counting")) BesideCaf(kCounting);
    if (Row("caf/fork_join")) BesideCaf(kForkJoin);
    if (Row("redis/1_caller", 1)) BesideRedis({1, 1, 1}, kP50);
    if (Row("redis/64_callers", 1.6)) BesideRedis({64, 1, 1}, kRate);
    if (Row("redis/256_callers", 4)) BesideRedis({256, 1, 1}, kRate);
    if (Row("redis/pipelined", 0.6)) BesideRedis(kPipelined, kRate);
    if (Row("redis/open_loop", 1)) OpenLoop();
    if (Row("redis/durable", 1.5)) BesideRedis({64, 1, 2}, kRate, {.durable = true});
    if (Row("workers/counting", 1)) SecondWorker(kCounting);
    if (Row("workers/fork_join", 1)) SecondWorker(kForkJoin);
    if (Row("workers/bank", 1)) SecondWorker(kBank);
    if (Row("workers/big", 1)) SecondWorker(kBig);
    if (Row("tls/64KiB")) Tls();
    if (row_.empty()) throw std::runtime_error("no row has \"" + settings_.only + "\" in its name");
  }

 private:
  // Begins a row, which without a target only informs. Returns false if the user has chosen other
  // rows.
  bool Row(const std::string& name, std::optional<double> target = std::nullopt) {
    const std::string row = "peers/" + name;
    if (row.find(settings_.only) == std::string::npos) return false;
    row_ = row;
    target_ = target;
    return true;
  }

  void BesideCaf(const Jobs& jobs) {
    ClerkCluster ours(settings_, {.nodes = 1, .clerks = jobs.clerks});
    CafPeer caf(settings_);
    Compare({"troupe", RoundOf(ours, jobs)}, {"CAF", RoundOf(caf, jobs)});
    ours.Check();
  }

  void BesideRedis(const RedisLoad& load, const PeerFigure& figure,
                   const ClerkClusterOptions& options = {}) {
    ClerkCluster ours(settings_, options);
    RedisPeer redis(settings_,
                    {"--appendonly", options.durable ? "yes" : "no", "--appendfsync", "always"});
    Compare({"troupe", [&] { return ours.Changes(load.connections * load.depth, seconds_); }},
            {"Redis", [&] { return redis.Run(load, seconds_); }}, {figure});
    ours.Check();
    redis.Check();
  }

  void OpenLoop() {
    ClerkCluster ours(settings_, {});
    RedisPeer redis(settings_);
    const double seconds = 2 * seconds_;
    const double rate =
        std::min(kRate.of(ours.Changes(256, seconds)), kRate.of(redis.Run(kPipelined, seconds))) /
        2;
    report_.Say(absl::StrFormat("In the open loop, %.0f calls are due each second.", rate));
    const RedisLoad load = {.connections = 8, .depth = 1000, .replicas = 2, .rate = rate};
    Compare({"troupe", [&] { return ours.ChangesAtRate(rate, seconds); }},
            {"Redis", [&] { return redis.Run(load, seconds); }}, {kP50, kP99});
    ours.Check();
    redis.Check();
  }

  void SecondWorker(const Jobs& jobs) {
    ClerkCluster two(settings_, {.nodes = 1, .clerks = jobs.clerks, .flags = {"--workers", "2"}});
    ClerkCluster one(settings_, {.nodes = 1, .clerks = jobs.clerks, .flags = {"--workers", "1"}});
    Compare({"two workers", RoundOf(two, jobs)}, {"one", RoundOf(one, jobs)});
    two.Check();
    one.Check();
  }

  void Tls() {
    ClerkCluster encrypted(settings_, {.encrypted = true}), plain(settings_, {});
    const auto echoes = [this](ClerkCluster& nodes) {
      return nodes.Echoes(64 << 10, 16, seconds_);
    };
    Compare({"TLS", [&] { return echoes(encrypted); }}, {"plain", [&] { return echoes(plain); }});
  }

  // Returns a round of jobs. Each run sets the amount of work so that the next one takes about
  // `seconds_`. A run that was much shorter does not count.
  std::function<LoopResult()> RoundOf(auto& system, Jobs jobs) const {
    return [this, &system, jobs]() mutable {
      uint64_t& amount = jobs.kind == JobKind::RING ? jobs.calls : jobs.count;
      for (;;) {
        const LoopResult result{jobs.all_calls(), system.Run(jobs), {}};
        const double factor = std::min(seconds_ / result.seconds, 30.0);
        amount = std::max(jobs.width, static_cast<uint64_t>(static_cast<double>(amount) * factor));
        if (factor < 3) return result;
      }
    };
  }

  // The contenders take turns, because the speed of a shared machine changes from second to second.
  void Compare(const Entrant& first, const Entrant& second,
               const std::vector<PeerFigure>& figures = {kRate}) {
    std::vector<Rounds> firsts(figures.size()), seconds(figures.size());
    first.round();  // Warms up.
    second.round();
    for (int round = 0; round < rounds_; ++round) {
      const LoopResult of_first = first.round(), of_second = second.round();
      for (size_t i = 0; i < figures.size(); ++i) {
        firsts[i].push_back(figures[i].of(of_first));
        seconds[i].push_back(figures[i].of(of_second));
      }
    }
    for (size_t i = 0; i < figures.size(); ++i) {
      const Rounds ratios = Ratios(firsts[i], seconds[i]);
      const std::string detail = absl::StrFormat("[%.3g..%.3g] %s %.0f, %s %.0f %s", Least(ratios),
                                                 Most(ratios), first.name, Median(firsts[i]),
                                                 second.name, Median(seconds[i]), figures[i].unit);
      report_.Add(
          {row_ + figures[i].suffix, Median(ratios), "x", target_, detail, figures[i].bound});
    }
  }

  const BenchSettings& settings_;
  Report& report_;
  const int rounds_;
  const double seconds_;
  std::string row_;
  std::optional<double> target_;
};

}  // namespace

void RunPeersBench(const BenchSettings& settings, Report& report) {
  PeersBench(settings, report).Run();
}
