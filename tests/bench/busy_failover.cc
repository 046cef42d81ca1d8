#include "busy_failover.h"

#include <sched.h>
#include <signal.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <random>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "cluster_processes.h"
#include "coverage.h"
#include "kj/debug.h"
#include "league.troupe.h"
#include "sizes.h"
#include "troupe/actors/call_all.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/runtime/uv_machine.h"

namespace {

using Clock = std::chrono::steady_clock;

constexpr int kPlayers = 20000;
constexpr int kClients = 50;
constexpr int kCallsOfAClient = 4;
constexpr double kCalmSeconds = 4;
constexpr double kAwaySeconds = 2;
// Call rates are computed from the number of answers in time windows of this length.
constexpr double kWindowSeconds = 0.5;
constexpr absl::Duration kWaitLimit = absl::Seconds(60);

double Seconds(Clock::duration d) { return std::chrono::duration<double>(d).count(); }

// Simulates another program on the machine: keeps one processor busy as long as this object exists.
class BusyProcessor {
 public:
  BusyProcessor()
      : thread_([this] {
          cpu_set_t one;
          CPU_ZERO(&one);
          CPU_SET(0, &one);
          (void)sched_setaffinity(0, sizeof(one), &one);
          while (!ended_.load(std::memory_order_relaxed)) continue;
        }) {}
  ~BusyProcessor() {
    ended_ = true;
    thread_.join();
  }

 private:
  std::atomic<bool> ended_ = false;
  std::thread thread_;
};

struct Answered {
  double begun;
  double ended;
};

class BusyFailover {
 public:
  BusyFailover(const BenchSettings& settings, Report& report)
      : settings_(settings),
        report_(report),
        cluster_({.binary = settings.programs + "/troupe-bench-league",
                  .directory = settings.directory,
                  .places = ClusterProcesses::OnLoopback(kNodes),
                  .prefix = "league"}) {}

  void Run() {
    auto machine = troupe::UvMachine::Create({.node = "bench"});
    KJ_REQUIRE(machine.ok(), machine.status().ToString().c_str());
    host_ = &(*machine)->control();
    scope_ = &(*machine)->wait_scope();
    cluster_.StartAll();
    std::vector<std::unique_ptr<troupe::Client>> clients;
    for (int i = 0; i < kClients; ++i) {
      clients.push_back(std::make_unique<troupe::Client>(
          *host_, troupe::ClientOptions{.nodes = cluster_.addresses()}));
    }
    client_ = clients.front().get();
    WaitUntilComplete();
    std::vector<int> everybody(kPlayers);
    for (int i = 0; i < kPlayers; ++i) everybody[i] = i;
    auto created =
        troupe::CallAll(everybody, [this](int& i) { return At(*client_, i).Finished(0); });
    for (auto& one : created.Wait(*scope_)) KJ_REQUIRE(one.ok(), "a player could not be created");

    const BusyProcessor busy;
    began_ = Clock::now();
    std::vector<troupe::Task<void>> playing;
    for (int i = 0; i < kClients * kCallsOfAClient; ++i) {
      playing.push_back(Play(*clients[i % kClients], i));
    }
    Scenes();
    ended_ = true;
    for (auto& one : playing) one.Wait(*scope_);
    Compare(everybody);
  }

 private:
  static Player::Ref At(troupe::Client& client, int player) {
    return client.Get<Player>(absl::StrCat("p", player));
  }

  troupe::Task<void> Play(troupe::Client& client, int seed) {
    std::mt19937 random(seed);
    while (!ended_) {
      const int player = static_cast<int>(random() % kPlayers);
      const double begun = Now();
      auto call = At(client, player).Finished(1);
      auto outcome = co_await troupe::Settled(call);
      if (outcome.ok()) {
        ++totals_[player];
        answered_.push_back({begun, Now()});
      } else {
        if (errors_++ == 0) first_error_ = outcome.error().getDescription().cStr();
      }
    }
  }

  void Scenes() {
    Sleep(1);  // Lets the callers warm up the cluster.
    const double calm = Now();
    Sleep(kCalmSeconds);
    const double killed = Now();
    cluster_.Kill(kNodes - 1, SIGKILL);
    Sleep(kAwaySeconds);
    const double back = Now();
    cluster_.Start(kNodes - 1);
    WaitUntilComplete();
    Sleep(kCalmSeconds);
    const double left = Now();
    cluster_.Kill(0, SIGTERM);
    while (!cluster_.Ended(0)) Sleep(0.01);
    const double gone = Now();
    Sleep(kAwaySeconds);
    const double back_again = Now();
    cluster_.Start(0);
    WaitUntilComplete();
    Sleep(kCalmSeconds);
    const double end = Now();

    const double rate = Rate(calm, killed);
    report_.Add({"failover/busy/calls", rate, "calls/s", std::nullopt, "before the kill"});
    TellGap("kill", killed, back, 1000);
    TellGap("return", back, left, 500);
    TellGap("leave", left, back_again, 500);
    TellGap("return_after_leave", back_again, end, 500);
    report_.Add(
        {"failover/busy/leaves_in", gone - left, "s", std::nullopt, "from SIGTERM to the end"});
    report_.Add({"failover/busy/below_half_rate", LongestBelow(rate / 2, killed, end), "s", 2.0,
                 "at a stretch"});
  }

  // Reports the duration of the slowest call that was under way between `from` and `to`.
  void TellGap(const std::string& scene, double from, double to, double target_ms) {
    double longest = 0;
    for (const Answered& call : answered_) {
      if (call.ended >= from && call.begun < to)
        longest = std::max(longest, call.ended - call.begun);
    }
    report_.Add(
        {absl::StrCat("failover/busy/", scene, "_gap"), longest * 1000, "ms", target_ms, ""});
  }

  double Rate(double from, double to) const {
    const auto within = [&](const Answered& call) { return call.ended >= from && call.ended < to; };
    return static_cast<double>(std::count_if(answered_.begin(), answered_.end(), within)) /
           (to - from);
  }

  double LongestBelow(double rate, double from, double to) const {
    double longest = 0, since = from;
    for (double at = from; at + kWindowSeconds < to; at += kWindowSeconds / 5) {
      if (Rate(at, at + kWindowSeconds) >= rate) since = at + kWindowSeconds / 5;
      longest = std::max(longest, at - since);
    }
    return longest;
  }

  void Compare(std::vector<int>& everybody) {
    auto totals = troupe::CallAll(everybody, [this](int& i) { return At(*client_, i).Total(); });
    auto seen = totals.Wait(*scope_);
    double wrong = 0;
    for (int i = 0; i < kPlayers; ++i) wrong += !seen[i].ok() || seen[i].value() != totals_[i];
    report_.Add(
        {"failover/busy/failed_calls", static_cast<double>(errors_), "calls", 0.0, first_error_});
    // A call that failed may still have changed its actor. So a wrong total proves an error only if
    // no call failed.
    report_.Add({"failover/busy/wrong_totals", wrong, "players", 0.0, ""});
  }

  void WaitUntilComplete() {
    client_->Connected(kWaitLimit).Wait(*scope_);
    const absl::Time deadline = host_->clock().Now() + kWaitLimit;
    for (;;) {
      const auto cover = Cover(*troupe::ClientAccess(*client_).map());
      if (cover.full() && cover.up == kNodes) return;
      KJ_REQUIRE(host_->clock().Now() < deadline, "the cluster did not become complete in time");
      Sleep(0.02);
    }
  }

  double Now() const { return Seconds(Clock::now() - began_); }
  void Sleep(double seconds) {
    host_->timer().afterDelay(static_cast<int64_t>(seconds * 1e6) * kj::MICROSECONDS).wait(*scope_);
  }

  const BenchSettings& settings_;
  Report& report_;
  ClusterProcesses cluster_;
  troupe::Host* host_ = nullptr;
  kj::WaitScope* scope_ = nullptr;
  troupe::Client* client_ = nullptr;
  Clock::time_point began_ = Clock::now();
  bool ended_ = false;
  std::vector<Answered> answered_;
  std::vector<uint64_t> totals_ = std::vector<uint64_t>(kPlayers);
  uint64_t errors_ = 0;
  std::string first_error_;
};

}  // namespace

void RunBusyFailover(const BenchSettings& settings, Report& report) {
  report.Begin(absl::StrFormat(
      "failover, busy: %d players with 2 kB of state each, %d calls under way that call other "
      "actors, "
      "and a second program that keeps one processor busy; one of %d nodes is killed, comes back "
      "after %g s, another leaves (SIGTERM) and comes back",
      kPlayers, kClients * kCallsOfAClient, kNodes, kAwaySeconds));
  BusyFailover(settings, report).Run();
}
