#include "library_bench.h"

#include <atomic>
#include <thread>

#include "absl/strings/str_cat.h"
#include "bench_cluster.h"
#include "closed_loop.h"
#include "figures.h"
#include "order.troupe.h"
#include "wordcount.troupe.h"

namespace {

constexpr size_t kCallingThreads = 64;

std::string OneOfManyKeys(uint64_t call) { return absl::StrCat(call % 10'000); }

double RateOfThreads(troupe::Client& client, double seconds) {
  std::atomic<uint64_t> calls = 0;
  std::vector<std::jthread> threads;
  const absl::Time end = absl::Now() + absl::Seconds(seconds);
  while (threads.size() < kCallingThreads) {
    threads.emplace_back([&] {
      while (absl::Now() < end) client.Get<Word>(OneOfManyKeys(calls++)).Add().Wait();
    });
  }
  threads.clear();
  return static_cast<double>(calls) / seconds;
}

}  // namespace

void RunThreadsBench(const BenchSettings& settings, Report& report) {
  report.Begin("threads: 64 threads that each wait for a change, beside 64 open calls on one loop");
  const double seconds = settings.length == Length::kQuick ? 0.2 : 1;
  for (const int nodes : {1, 3}) {
    BenchCluster cluster(settings, ClusterProcesses::OnLoopback(nodes), {},
                         settings.programs + "/troupe-wordcount");
    troupe::Client client({cluster.nodes()[0].address});
    const auto add = [&](uint64_t call) {
      return cluster.client().Get<Word>(OneOfManyKeys(call)).Add().AsPromise().ignoreResult();
    };
    std::vector<double> rates, ratios;
    while (rates.size() < 5) {
      const auto loop =
          ClosedLoop(add, kCallingThreads, Latencies::kIgnore).Run(cluster.scope(), seconds);
      rates.push_back(RateOfThreads(client, seconds));
      ratios.push_back(rates.back() * loop.us_per_call() / 1e6);
    }
    report.Add({absl::StrCat("threads/", nodes, "_nodes"), Median(ratios), "x", 0.5,
                absl::StrCat(Median(rates), " calls a second"), Result::Bound::kAtLeast});
  }
}

void RunWorkflowsBench(const BenchSettings& settings, Report& report) {
  report.Begin("workflows: of one step, in 10,000 durable actors on three nodes, 1024 at a time");
  auto places = ClusterProcesses::OnLoopback(3);
  for (size_t i = 0; i < places.size(); ++i)
    places[i].arguments = {"--data-dir", absl::StrCat(settings.directory, "/workflows", i)};
  BenchCluster cluster(settings, places, {}, settings.programs + "/troupe-bench-orders");
  const auto shop = [&](uint64_t call) { return cluster.client().Get<Shop>(OneOfManyKeys(call)); };
  uint64_t started = 0, done = 0;
  const absl::Time began = absl::Now();
  ClosedLoop([&](uint64_t call) { return shop(call).Sell(absl::StrCat(++started)).AsPromise(); },
             1024, Latencies::kIgnore)
      .Run(cluster.scope(), settings.length == Length::kQuick ? 1 : 15);
  // A call only starts a workflow, so the time includes the proof that all have ended.
  std::vector<troupe::Task<uint64_t>> sold;
  while (sold.size() < 10'000) sold.push_back(shop(sold.size()).Sold());
  for (auto& count : sold) done += count.Wait(cluster.scope());
  KJ_REQUIRE(done == started, "not all workflows have ended");
  report.Add({"workflows/rate",
              static_cast<double>(done) / absl::ToDoubleSeconds(absl::Now() - began), "1/s", 10'000,
              "", Result::Bound::kAtLeast});
}
