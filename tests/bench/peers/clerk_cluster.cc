#include "clerk_cluster.h"

#include <stdlib.h>

#include <algorithm>
#include <deque>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "kj/debug.h"
#include "run_jobs.h"
#include "savina.troupe.h"
#include "server_process.h"
#include "stopwatch.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"

namespace {

// How many clerks the client asks at once for their counts.
constexpr uint64_t kAskedAtOnce = 500;

BenchCluster StartClerkNodes(const BenchSettings& settings, const ClerkClusterOptions& options) {
  ClusterPlan plan{.binary = settings.programs + "/troupe-bench-node",
                   .directory = settings.directory + "/cluster-XXXXXX",
                   .places = ClusterProcesses::OnLoopback(options.nodes),
                   .arguments = options.flags};
  KJ_REQUIRE(mkdtemp(plan.directory.data()) != nullptr, "cannot make a directory for the nodes");
  if (options.durable) {
    for (auto& place : plan.places) {
      place.environment = {absl::StrCat("TROUPE_DATA_DIR=", plan.directory, "/", PortOf(place))};
    }
  }
  if (!options.encrypted) return BenchCluster(std::move(plan));
  const std::string certs = plan.directory + "/certs";
  ChildProcess({settings.programs + "/troupe", "certs", certs}, -1).AwaitEnd();
  plan.arguments.insert(plan.arguments.end(), {"--certs", certs + "/node"});
  return BenchCluster(std::move(plan), troupe::ReadCertificates(certs + "/client").value());
}

}  // namespace

ClerkCluster::ClerkCluster(const BenchSettings& settings, ClerkClusterOptions options)
    : options_(std::move(options)),
      cluster_(StartClerkNodes(settings, options_)),
      boss_(ChooseBoss()) {
  Check();
}

// Connects the client until the returned object is destroyed.
auto ClerkCluster::Connected() {
  cluster_.Connect();
  SumOfNext(kAskedAtOnce);  // Opens the links.
  return kj::defer([this] { cluster_.Disconnect(); });
}

double ClerkCluster::Run(const Jobs& jobs) {
  const auto connected = Connected();
  counted_ += jobs.all_calls();
  const Stopwatch watch;
  RunJobs(cluster_.client(), boss_, jobs).Wait(cluster_.scope());
  return watch.seconds();
}

LoopResult ClerkCluster::Changes(size_t callers, double seconds) {
  const auto connected = Connected();
  const auto add = [this](uint64_t) { return AddToNext(1).AsPromise().ignoreResult(); };
  return ClosedLoop(add, callers, Latencies::kKeep).Run(cluster_.scope(), seconds);
}

LoopResult ClerkCluster::Echoes(size_t bytes, size_t callers, double seconds) {
  const auto connected = Connected();
  const std::string data(bytes, 'x');
  const auto echo = [this, &data](uint64_t) {
    auto call = cluster_.client().Get<Clerk>(NextKey()).Mirror(data).AsPromise();
    return call.then([&data](std::string back) { KJ_REQUIRE(back == data, "the echo is wrong"); });
  };
  // The buffers of the new connections grow first.
  ClosedLoop(echo, callers, Latencies::kIgnore).Run(cluster_.scope(), seconds);
  return ClosedLoop(echo, callers, Latencies::kIgnore).Run(cluster_.scope(), seconds);
}

LoopResult ClerkCluster::ChangesAtRate(double rate, double seconds) {
  const auto connected = Connected();
  LoopResult result{.seconds = seconds, .latencies_us = {}};
  std::deque<kj::Promise<void>> calls;
  const Stopwatch watch;
  for (double due = 0; due < seconds; cluster_.scope().poll()) {
    for (const double now = std::min(watch.seconds(), seconds); due <= now; due += 1 / rate) {
      const auto answered = [&result, &watch, due](uint64_t) {
        result.latencies_us.push_back((watch.seconds() - due) * 1e6);
      };
      calls.push_back(AddToNext(1).AsPromise().then(kj::cp(answered)).eagerlyEvaluate(nullptr));
    }
    cluster_.scope().poll();  // Sends the calls.
    absl::SleepFor(kOpenLoopPause);
  }
  // The newest calls come first, so that their answers do not wait for this loop.
  result.calls = calls.size();
  for (; !calls.empty(); calls.pop_back()) calls.back().wait(cluster_.scope());
  return result;
}

void ClerkCluster::Check() {
  const auto connected = Connected();
  uint64_t sum = 0;
  for (uint64_t asked = 0; asked < options_.clerks; asked += kAskedAtOnce) {
    sum += SumOfNext(std::min(kAskedAtOnce, options_.clerks - asked));
  }
  KJ_REQUIRE(sum == counted_, "the sum of the clerks is wrong", sum, counted_);
}

// Returns a key for which the hash puts the boss and the first clerk on different nodes or, on a
// single node, on different ones of two workers. Otherwise, luck would decide the work `counting`.
std::string ClerkCluster::ChooseBoss() {
  const auto& map = *troupe::ClientAccess(cluster_.client()).map();
  for (int i = 0;; ++i) {
    const std::string key = absl::StrCat(i);
    const auto boss = troupe::ShardOf({capnp::typeId<Boss>(), key}, map);
    const auto clerk = troupe::ShardOf({capnp::typeId<Clerk>(), "0/" + key}, map);
    if (options_.nodes == 1 && boss % 2 != clerk % 2) return key;
    if (map.shards[boss].primary != map.shards[clerk].primary) return key;
  }
}

std::string ClerkCluster::NextKey() { return absl::StrCat(next_++ % options_.clerks, "/", boss_); }

troupe::Task<uint64_t> ClerkCluster::AddToNext(uint64_t by) {
  counted_ += by;
  if (options_.durable) return cluster_.client().Get<DurableClerk>(NextKey()).Add(by);
  return cluster_.client().Get<Clerk>(NextKey()).Add(by);
}

// Adds 0 instead of reading, because a read would make the shards renew leases for a minute.
uint64_t ClerkCluster::SumOfNext(uint64_t clerks) {
  std::vector<troupe::Task<uint64_t>> calls;
  while (calls.size() < clerks) calls.push_back(AddToNext(0));
  uint64_t sum = 0;
  for (auto& call : calls) sum += call.Wait(cluster_.scope());
  return sum;
}
