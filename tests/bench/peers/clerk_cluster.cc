#include "clerk_cluster.h"

#include <stdlib.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "kj/debug.h"
#include "run_jobs.h"
#include "savina.troupe.h"
#include "stopwatch.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/shard_of.h"

namespace {

// How many clerks the client asks at once for their counts.
constexpr uint64_t kAskedAtOnce = 500;

BenchCluster StartClerkNodes(const BenchSettings& settings, const ClerkClusterOptions& options) {
  ClusterPlan plan{.binary = settings.programs + "/troupe-bench-node",
                   .directory = settings.directory + "/cluster-XXXXXX",
                   .places = ClusterProcesses::OnLoopback(1),
                   .arguments = options.flags};
  KJ_REQUIRE(mkdtemp(plan.directory.data()) != nullptr, "cannot make a directory for the nodes");
  return BenchCluster(std::move(plan));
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

void ClerkCluster::Check() {
  const auto connected = Connected();
  uint64_t sum = 0;
  for (uint64_t asked = 0; asked < options_.clerks; asked += kAskedAtOnce) {
    sum += SumOfNext(std::min(kAskedAtOnce, options_.clerks - asked));
  }
  KJ_REQUIRE(sum == counted_, "the sum of the clerks is wrong", sum, counted_);
}

// Returns a key for which the hash puts the boss and the first clerk on different ones of two
// workers. Otherwise, luck would decide the work `counting`.
std::string ClerkCluster::ChooseBoss() {
  const auto& map = *troupe::ClientAccess(cluster_.client()).map();
  for (int i = 0;; ++i) {
    const std::string key = absl::StrCat(i);
    const auto boss = troupe::ShardOf({capnp::typeId<Boss>(), key}, map);
    const auto clerk = troupe::ShardOf({capnp::typeId<Clerk>(), "0/" + key}, map);
    if (boss % 2 != clerk % 2) return key;
  }
}

std::string ClerkCluster::NextKey() { return absl::StrCat(next_++ % options_.clerks, "/", boss_); }

// Adds 0 instead of reading, because a read would make the shards renew leases for a minute.
uint64_t ClerkCluster::SumOfNext(uint64_t clerks) {
  std::vector<troupe::Task<uint64_t>> calls;
  while (calls.size() < clerks) calls.push_back(cluster_.client().Get<Clerk>(NextKey()).Add(0));
  uint64_t sum = 0;
  for (auto& call : calls) sum += call.Wait(cluster_.scope());
  return sum;
}
