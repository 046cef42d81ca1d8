#include "growth_bench.h"

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "actor_pair.h"
#include "bench_cluster.h"
#include "figures.h"
#include "growth_costs.h"
#include "growth_of_clusters.h"
#include "sizes.h"
#include "stopwatch.h"
#include "troupe/actors/client_access.h"
#include "troupe/patterns/topic.h"
#include "troupe/rpc/status.h"
#include "troupe/transactions/transaction.h"

namespace {

using troupe::Task;

// 250, 1000 and 4000 are just below an actor's limits for children, watchers and unanswered Tell()
// calls.
constexpr uint64_t kItemCounts[] = {10, 30, 100, 250, 1000, 4000, 10000, 30000, 100000};
constexpr uint64_t kQuickItemsMax = 4000;
// The benchmark tries no higher item count once the cost per item is kHopelessSlope times the
// lowest cost so far, and a run takes over kRepeatSeconds. A growing cost is thus reported as a
// missed target, and does not make the benchmark hang.
constexpr double kHopelessSlope = 4;
// The time limit of a run: each item may take kSlowerAtMost times as long as with the previous item
// count. The limit is at least kRunSecondsMin.
constexpr double kRunSecondsMin = 10;
constexpr double kSlowerAtMost = 6;
// The run for one item count is repeated this often, or for this long. The median counts.
constexpr size_t kRepeatsMax = 7;
constexpr double kRepeatSeconds = 1;

// One run with `count` items. The run has its own driver and target.
struct Step {
  troupe::Client& client;
  ActorPair& pair;
  uint64_t count;

  // Returns a new actor for each item. The actors are spread over all shards.
  template <typename Interface>
  typename Interface::Ref Item(uint64_t i) const {
    return client.Get<Interface>(absl::StrCat(ItemPrefix(), i));
  }
  std::string ItemPrefix() const {
    const std::string& key = pair.driver().id().key;
    return key.substr(1, key.size() - 2) + "/";
  }
};

// Runs `work` for each item, for kOpenCalls items at a time.
Task<void> ForEachItem(const Step& step, const ItemWork& work) {
  uint64_t left = step.count;
  std::vector<Task<void>> loops;
  for (size_t i = 0; i < kOpenCalls; ++i) loops.push_back(WorkWhileLeft(left, work));
  for (auto& loop : loops) co_await loop;
}

// Calls `read` until it returns `value`.
Task<void> Until(const Step& step, std::function<Task<uint64_t>()> read, uint64_t value) {
  for (;;) {
    const uint64_t found = co_await read();
    if (found == value) co_return;
    auto pause = troupe::ClientAccess(step.client).timer().afterDelay(1 * kj::MILLISECONDS);
    co_await pause;
  }
}

// Waits until the target has counted all items.
Task<void> UntilTargetHasAll(const Step& step) {
  const auto count = [&step] { return step.pair.target().Look(); };
  return Until(step, count, step.count);
}

Task<void> ReadsInTurn(const Step& step) { return step.pair.Looks(step.count); }
Task<void> ChangesInTurn(const Step& step) { return step.pair.Adds(step.count); }
Task<void> ChangesAtOnce(const Step& step) { return step.pair.Adds(step.count, step.count); }
Task<void> ToldInTurn(const Step& step) { return step.pair.Tells(step.count); }
Task<void> CalleesOfOne(const Step& step) {
  return step.pair.driver().Spreads(step.ItemPrefix(), step.count);
}
Task<void> ChildrenOfOne(const Step& step) { return step.pair.driver().Raise(step.count); }

// Runs `work` for each item while the target is blocked, so the calls to the target pile up.
Task<void> WhileTargetIsBlocked(const Step& step, const ItemWork& work) {
  auto gate = step.client.Observe<BellObserver>();
  auto release = kj::newPromiseAndFulfiller<void>();
  gate->AnswerAfter(kj::mv(release.promise));
  auto holds = gate->Next();
  auto held = step.pair.target().Hold(gate.ref());
  co_await holds;
  co_await ForEachItem(step, work);
  release.fulfiller->fulfill();
  co_await held;
}

// The driver actor makes one Tell() call in each turn.
Task<void> ToldWithBacklog(const Step& step) {
  const ItemWork tell = [&step](uint64_t) {
    return step.pair.driver().Tells(step.pair.target(), 1, {});
  };
  co_await WhileTargetIsBlocked(step, tell);
  co_await step.pair.Tells(0);
}

// Creates `step.count` actors that watch one target actor. Each gets a notice when the target is
// erased.
Task<void> WatchersOfOne(const Step& step) {
  auto& target = step.pair.target();
  const ItemWork watch = [&](uint64_t i) { return step.Item<Driver>(i).Watch(target); };
  const ItemWork noticed = [&step](uint64_t i) {
    return Until(
        step, [watcher = step.Item<Driver>(i)]() mutable { return watcher.Notices(); }, 1);
  };
  co_await ForEachItem(step, watch);
  co_await UntilTargetHasAll(step);
  co_await target.Erase();
  co_await ForEachItem(step, noticed);
}

// Subscribes `step.count` actors to one topic. Each gets one message.
Task<void> SubscribersOfOne(const Step& step) {
  auto topic = GetTopic<Target>(step.client, step.pair.driver().id().key);
  const ItemWork subscribe = [&](uint64_t i) -> Task<void> {
    return topic.Subscribe(step.Item<Target>(i)).AsPromise().ignoreResult();
  };
  const ItemWork received = [&step](uint64_t i) {
    return Until(
        step, [subscriber = step.Item<Target>(i)]() mutable { return subscriber.Look(); }, 1);
  };
  co_await ForEachItem(step, subscribe);
  auto published = topic.Publish([](auto& all) { all.Take(1); });
  co_await published;
  co_await ForEachItem(step, received);
}

Task<void> NewActors(const Step& step) {
  const ItemWork take = [&step](uint64_t i) { return step.Item<Target>(i).Take(1); };
  co_await ForEachItem(step, take);
}

// Each item is a new actor that calls the target once.
Task<void> CallersOfOne(const Step& step) {
  const ItemWork call = [&step](uint64_t i) {
    return step.Item<Driver>(i).Adds(step.pair.target(), 1, 1);
  };
  co_await ForEachItem(step, call);
}

// Like CallersOfOne(), but the calls of all items are open at the same time.
Task<void> CallersAtOnce(const Step& step) {
  std::vector<Task<void>> calls;
  for (uint64_t i = 0; i < step.count; ++i) {
    calls.push_back(step.Item<Driver>(i).Adds(step.pair.target(), 1, 1));
  }
  while (!calls.empty()) {  // Begins with the last call, which is refused at once if any is.
    co_await calls.back();
    calls.pop_back();
  }
}

// Each of `step.count` new actors makes one one-way call (Tell()) to the same target actor. All
// these calls pile up before the target runs them.
Task<void> TellersOfOne(const Step& step) {
  auto& target = step.pair.target();
  const ItemWork tell = [&](uint64_t i) { return step.Item<Driver>(i).Tells(target, 1, {}); };
  co_await WhileTargetIsBlocked(step, tell);
  co_await UntilTargetHasAll(step);
}

// Like TellersOfOne(), but the calls wait because a transaction has locked the target.
Task<void> TellersOfLocked(const Step& step) {
  auto& target = step.pair.target();
  const ItemWork tell = [&](uint64_t i) { return step.Item<Driver>(i).Tells(target, 1, {}); };
  auto body = [&](troupe::Transaction& transaction) -> Task<void> {
    co_await transaction.Get<Target>(target.id().key).Add(0);
    co_await ForEachItem(step, tell);
  };
  auto ended =
      Transact(step.client, body, {.limit = absl::Seconds(45), .deadline = troupe::kDeadlineMax});
  co_await ended;
  co_await UntilTargetHasAll(step);
}

struct Slope {
  const char* name;
  Task<void> (*run)(const Step&);
  Distance distance = Distance::kSameShard;
  // An error that contains this text means that the item count has reached a documented limit
  // (docs/errors.md). It ends the measurement, but is no failure.
  const char* bound = nullptr;
};

constexpr char kJournalBound[] = "its journal is full";
constexpr char kCallsBound[] = "calls are unanswered";
constexpr Slope kSlopes[] = {
    {"reads_in_turn", ReadsInTurn},
    {"changes_in_turn", ChangesInTurn, Distance::kSameShard, kJournalBound},
    {"changes_other_shard", ChangesInTurn, Distance::kOtherShard, kJournalBound},
    {"changes_at_once", ChangesAtOnce, Distance::kOtherShard, kCallsBound},
    {"one_way_in_turn", ToldInTurn, Distance::kSameShard},
    {"one_way_other_shard", ToldInTurn, Distance::kOtherShard},
    {"one_way_with_backlog", ToldWithBacklog, Distance::kOtherShard, "too many wait for"},
    {"watchers", WatchersOfOne, Distance::kSameShard, "is watched by at most"},
    {"subscribers", SubscribersOfOne, Distance::kSameShard, "and no more can"},
    {"children", ChildrenOfOne, Distance::kSameShard, "would be one too many"},
    {"actors", NewActors},
    {"callers_of_one", CallersOfOne},
    {"callers_at_once", CallersAtOnce, Distance::kSameShard, kCallsBound},
    {"tellers_of_one", TellersOfOne},
    {"tellers_of_locked", TellersOfLocked},
    {"callees_of_one", CalleesOfOne, Distance::kSameShard, kCallsBound}};

struct StepCost {
  double us_per_item = 0;  // Processor time.
  double seconds = 0;      // How long a run takes by the clock.
};

// Throws if a run fails, or takes longer than `limit_seconds`.
StepCost MeasureStep(BenchCluster& cluster, const Slope& slope, uint64_t count,
                     double limit_seconds) {
  std::vector<double> costs, seconds;
  const Stopwatch repeats;
  while (costs.size() < kRepeatsMax && repeats.seconds() < kRepeatSeconds) {
    ActorPair pair(cluster, slope.distance);
    const Step step{cluster.client(), pair, count};
    const double before = UsedSeconds(cluster);
    const Stopwatch watch;
    const auto limit = static_cast<int64_t>(limit_seconds) * kj::SECONDS;
    troupe::ClientAccess(step.client)
        .timer()
        .timeoutAfter(limit, slope.run(step).AsPromise())
        .wait(cluster.scope());
    seconds.push_back(watch.seconds());
    costs.push_back((UsedSeconds(cluster) - before) * 1e6 / static_cast<double>(count));
  }
  return {Median(costs), Median(seconds)};
}

// Measures how the cost per item grows with the number of items. Starts a new cluster, because a
// failed run of an earlier measurement may keep its cluster busy.
void MeasureSlope(const BenchSettings& settings, const Slope& slope, int nodes, Report& report) {
  const auto name = absl::StrCat("growth/", nodes, nodes == 1 ? "_node/" : "_nodes/", slope.name);
  if (name.find(settings.only) == std::string::npos) return;
  BenchCluster cluster(settings, PinnedPlaces(nodes));
  const Pinned pinned(ClientCpu());
  std::vector<double> costs;
  std::string steps, failure;
  double seconds_per_item = 0;
  for (const uint64_t count : kItemCounts) {
    if (settings.length == Length::kQuick && count > kQuickItemsMax) break;
    const auto items = static_cast<double>(count);
    const double limit = std::max(kRunSecondsMin, kSlowerAtMost * seconds_per_item * items);
    try {
      const StepCost cost = MeasureStep(cluster, slope, count, limit);
      costs.push_back(cost.us_per_item);
      absl::StrAppendFormat(&steps, "%d:%.3g ", count, cost.us_per_item);
      if (costs.back() > kHopelessSlope * Least(costs) && cost.seconds > kRepeatSeconds) break;
      seconds_per_item = cost.seconds / items;
    } catch (const kj::Exception& e) {
      const std::string error = troupe::Words(e);
      if (slope.bound != nullptr && error.find(slope.bound) != std::string::npos) {
        absl::StrAppend(&steps, count, ":bound");
      } else {
        failure = absl::StrFormat("%d items, limit %.0f s: %s", count, limit, error);
      }
      break;
    }
  }
  if (!costs.empty()) report.Add({name, costs.back() / Least(costs), "x", kSlopeMax, steps});
  if (!failure.empty()) report.Add({name + "/failed", 1, "step", 0.0, failure});
}

}  // namespace

void RunGrowthBench(const BenchSettings& settings, Report& report) {
  report.Begin("growth: the cost of an item in the largest step, divided by the least cost");
  report.Say("N:T: each of N items took T microseconds of processor time, at nodes and client.");
  report.Say("N:bound: troupe refused N items, with the error of a documented bound.");
  for (const int nodes : {1, kNodes}) {
    for (const Slope& slope : kSlopes) MeasureSlope(settings, slope, nodes, report);
  }
  MeasureGrowingClusters(settings, report);
}
