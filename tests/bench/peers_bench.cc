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
#include "rounds.h"
#include "sizes.h"

namespace {

constexpr int kPeerRounds = 5;

constexpr Jobs kPingPong = {.kind = JobKind::RING, .clerks = 2};
constexpr Jobs kRing = {.kind = JobKind::RING, .clerks = kClerks};
constexpr Jobs kCounting = {.kind = JobKind::FORK, .clerks = 1, .calls = 50, .width = 40};
constexpr Jobs kForkJoin = {.kind = JobKind::FORK, .clerks = kClerks, .calls = 50, .width = 40};
constexpr Jobs kBig = {.kind = JobKind::BIG, .clerks = kClerks, .calls = 51, .width = 120};
constexpr Jobs kBank = {.kind = JobKind::BANK, .clerks = kClerks, .calls = 2, .width = 500};

struct Entrant {
  const char* name;
  std::function<double()> round;  // Returns the calls per second.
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
    if (Row("workers/counting", 1)) SecondWorker(kCounting);
    if (Row("workers/fork_join", 1)) SecondWorker(kForkJoin);
    if (Row("workers/bank", 1)) SecondWorker(kBank);
    if (Row("workers/big", 1)) SecondWorker(kBig);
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
    ClerkCluster ours(settings_, {.clerks = jobs.clerks});
    CafPeer caf(settings_);
    Compare({"troupe", RoundOf(ours, jobs)}, {"CAF", RoundOf(caf, jobs)});
    ours.Check();
  }

  void SecondWorker(const Jobs& jobs) {
    ClerkCluster two(settings_, {.clerks = jobs.clerks, .flags = {"--workers", "2"}});
    ClerkCluster one(settings_, {.clerks = jobs.clerks, .flags = {"--workers", "1"}});
    Compare({"two workers", RoundOf(two, jobs)}, {"one", RoundOf(one, jobs)});
    two.Check();
    one.Check();
  }

  // Returns a round of jobs. Each run sets the amount of work so that the next one takes about
  // `seconds_`. A run that was much shorter does not count.
  std::function<double()> RoundOf(auto& system, Jobs jobs) const {
    return [this, &system, jobs]() mutable {
      uint64_t& amount = jobs.kind == JobKind::RING ? jobs.calls : jobs.count;
      for (;;) {
        const auto calls = static_cast<double>(jobs.all_calls());
        const double seconds = system.Run(jobs);
        const double factor = std::min(seconds_ / seconds, 30.0);
        amount = std::max(jobs.width, static_cast<uint64_t>(static_cast<double>(amount) * factor));
        if (factor < 3) return calls / seconds;
      }
    };
  }

  // The contenders take turns, because the speed of a shared machine changes from second to second.
  void Compare(const Entrant& first, const Entrant& second) {
    Rounds firsts, seconds;
    first.round();  // Warms up.
    second.round();
    for (int round = 0; round < rounds_; ++round) {
      firsts.push_back(first.round());
      seconds.push_back(second.round());
    }
    const Rounds ratios = Ratios(firsts, seconds);
    const std::string detail =
        absl::StrFormat("[%.3g..%.3g] %s %.0f, %s %.0f calls/s", Least(ratios), Most(ratios),
                        first.name, Median(firsts), second.name, Median(seconds));
    report_.Add({row_, Median(ratios), "x", target_, detail, Result::Bound::kAtLeast});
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
