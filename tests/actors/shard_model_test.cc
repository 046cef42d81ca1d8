// Tests the replicas of one shard by long sequences of random steps, called walks. All rules of the
// protocol must hold in every walk. If a test switches off one rule, a walk must find an error.
//
// Half of the walks begin with a prepared situation, because purely random walks rarely find errors
// in leases. Examples of such situations: the primary has leases, and is cut off and marked down; a
// learner is about to become an in-sync replica; a shard is being handed over; one follower is two
// batches ahead of the others; the primary hears of a lease late. TROUPE_WALK_STEPS sets the number
// of steps, TROUPE_WALK_SEED the seed.
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <functional>

#include "gtest/gtest.h"
#include "mutating.h"
#include "seeds.h"
#include "shard_walk.h"
#include "shard_walk_calls.h"
#include "shard_walk_world.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

struct Totals {
  uint64_t steps = 0, runs = 0, answers = 0, reads = 0, leased = 0, joins = 0, moves = 0;
  uint64_t restores = 0;
  std::string violation;
  uint32_t setup = 0;
  std::vector<Step> trace;
};

uint32_t Draw(Random& random) { return static_cast<uint32_t>(random.Next() >> 16); }

// The relative weight of each kind of step (Act) when a random step is picked. kWander is for
// purely random test runs, and kFocus for runs that begin with a scripted situation.
constexpr int kWander[kActs] = {40, 1, 10, 14, 5, 24, 3,  10, 5, 3, 1, 8, 8, 3, 2,
                                4,  2, 4,  3,  4, 14, 24, 2,  3, 8, 8, 3, 2, 14};
constexpr int kFocus[kActs] = {12, 0, 12, 24, 2, 12, 1,  6, 6, 5,  1, 5, 4, 2, 2,
                               2,  0, 0,  0,  1, 8,  40, 1, 2, 12, 6, 1, 1, 10};

std::vector<int> Weights(Random& random, bool focused, bool durable) {
  std::vector<int> weights(kActs);
  for (int i = 0; i < (durable ? kActs : static_cast<int>(Act::kDisk)); ++i) {
    uint64_t q = random.Below(6);
    int swarm = q == 0 ? (i >= 8 ? 0 : 1) : q == 1 ? 1 : q == 2 ? 2 : q == 3 ? 4 : 3;
    weights[i] = focused ? kFocus[i] * static_cast<int>(1 + random.Below(3)) : kWander[i] * swarm;
  }
  return weights;
}

// An argument of Act::kCrash: the node keeps its disk, but loses all writes that have not reached
// the disk yet.
constexpr uint32_t kNothingWritten = 840 << 4;

// Returns steps that lead to a working cluster, and then to one of the situations in which errors
// are likely to show.
std::vector<Step> Prefix(Random& random, int which) {
  std::vector<Step> steps;
  auto add = [&](Act act, uint32_t a = 0, uint32_t b = 0, uint32_t c = 0) {
    steps.push_back({act, a, b, c});
  };
  auto work = [&](bool commands) { add(Act::kWork, 0, commands ? 0 : 1, ~0u); };
  work(true), work(true), work(true);
  auto learners = [&] {
    for (uint32_t i = 0; i < 5; ++i) add(Act::kAddLearner, i, 1);
    work(true), work(false), work(false);
  };
  auto show = [&] {
    for (uint32_t i = 0; i < 5; ++i) add(Act::kShowMap, i, 1);
  };
  auto rejoin = [&] {
    uint32_t node = Draw(random) % 5;
    add(Act::kCrash, node, 1), add(Act::kRejoin, node);
    work(true), work(true);
    add(Act::kAddLearner, node, 1), show();
    for (int i = 0; i < 3; ++i) work(false);
    return node;
  };
  auto write = [&](uint32_t actor) { add(Act::kCall, 1, 129 + 2 * actor, 1 | (1 << 12)); };
  switch (which) {
    case 0:  // The primary has leases, and is cut off and marked down.
      write(0), work(false), work(false);
      add(Act::kIsolate, 0, 1, 1 | Draw(random));
      break;
    case 1:  // The primary has leases and is cut off, and learners are about to join.
      learners();
      if (random.Below(2)) add(Act::kTick, Draw(random));
      add(Act::kIsolate, 0, 1, Draw(random));
      work(false), work(false);
      break;
    case 2:  // The primary is marked down, and the next epoch gets learners at once.
      add(Act::kIsolate, 0, 1, 1);
      work(true);
      for (uint32_t i = 0; i < 5; ++i) add(Act::kAddLearner, i, 1);
      work(true), work(false), work(false);
      break;
    // The primary begins to hand the shard over to another replica. In some walks, that replica has
    // already become the primary, and the old primary does not know it.
    case 3:
      add(Act::kMove, 0, Draw(random));
      work(false);
      if (random.Below(2)) {
        add(Act::kIsolate, 0, 1, 0), add(Act::kApply, 0, 0, 1), show();
        for (int i = 0; i < 3; ++i) work(false);
        write(0), work(false), work(false);
        add(Act::kReadAtOld, 0, 0, 1);
      } else if (random.Below(2)) {
        add(Act::kApply, 0, 0, 1);
      }
      break;
    case 4:  // One follower has two batches that another follower does not have.
      write(0), add(Act::kCollect, 0, 0, 0), add(Act::kPump, 3);
      write(1), add(Act::kCollect, 0, 0, 0), add(Act::kPump, 3);
      add(Act::kIsolate, 0, 1, 1);
      add(Act::kTime, 10, 0), add(Act::kTime, 10, 0);
      break;
    // Leases are granted at once, but the primary hears of them late. Then the primary is cut off.
    case 5:
      add(Act::kTime, 4, 1), add(Act::kPump, 2);
      add(Act::kTime, 3 + Draw(random) % 2, 0);
      add(Act::kPump, 4);
      add(Act::kIsolate, 0, 1, 1);
      show();
      add(Act::kPump, 20), work(false), add(Act::kTime, 4, 1), work(false);
      if (random.Below(2)) add(Act::kTime, 0, 1);
      write(0), work(false), work(false);
      add(Act::kReadAtOld, 0, 0, 1);
      break;
    case 6: {  // The preferred primary comes back, and is about to become an in-sync replica.
      uint32_t node = rejoin();
      work(false), add(Act::kTick, 0), add(Act::kTick, 1), add(Act::kTick, 2);
      if (random.Below(2)) add(Act::kApply, 0, 1, 1);
      write(Draw(random) % 2);
      if (random.Below(2)) add(Act::kPartition, node, 0, 1u << node);
      add(Act::kCollect, 0, 0, 1), add(Act::kPump, 2 + Draw(random) % 8);
      if (random.Below(2)) add(Act::kIsolate, 0, 1, 1), add(Act::kPartition, node, 0, ~0u);
      break;
    }
    // The node that should normally be the shard's primary rejoins as a follower, and grants a read
    // lease to the current primary. The lease expires before the rejoined node is elected.
    case 7: {
      uint32_t node = rejoin();
      for (uint32_t i = 0; i < 5; ++i) add(Act::kTick, i);
      add(Act::kPartition, node, 0, 1u << node);
      for (int i = 0; i < 4; ++i) add(Act::kTime, 3 + Draw(random) % 2, 1), add(Act::kPump, 20);
      add(Act::kApply, 0, 1, 1);
      add(Act::kIsolate, 0, 1, 1), add(Act::kPartition, node, 0, ~0u);
      show(), work(false), work(false), work(false), work(false);
      write(0), work(false), work(false);
      add(Act::kReadAtOld, 0, 0, 1);
      break;
    }
    // Only one follower has the newest batch. This follower becomes the primary, but does not send
    // the batch to the other replicas yet.
    case 8:
      write(0), add(Act::kCollect, 0, Draw(random), 0), add(Act::kPump, 1);
      add(Act::kIsolate, 0, 1, 1);
      show();
      add(Act::kPump, 6);
      for (int i = 0; i < 3; ++i) add(Act::kTime, 4, 1), add(Act::kPump, 6);
      for (int i = 0; i < 2; ++i) {
        add(Act::kCall, 1, 128, 1 | (1 << 12));
        for (uint32_t node = 0; node < 5; ++node) add(Act::kConfirm, node, 1);
        add(Act::kMarkDown, 0, 1, 1), show();
        for (int k = 0; k < 4; ++k) work(false), add(Act::kTime, 4, 1);
      }
      add(Act::kCall, 1, 128, 1 | (1 << 12));
      break;
    case 10: {  // A replica gets in sync before its disk has the data. Then only this disk is left.
      uint32_t node = Draw(random) % 5;
      add(Act::kMarkDown, node, 0, 1), show(), work(true);
      write(0), work(false), work(false);
      add(Act::kRejoin, node), work(true);
      add(Act::kAddLearner, node, 1), show();
      for (int i = 0; i < 5; ++i) {
        add(Act::kWork, 0, 8, ~0u);
        for (uint32_t other = 0; other < 5; ++other) {
          if (other != node) add(Act::kDisk, other, 0);
        }
      }
      add(Act::kCrash, node, 1, kNothingWritten), add(Act::kRejoin, node);
      for (int i = 0; i < 3; ++i) work(true);
      for (int i = 0; i < 2; ++i) {
        add(Act::kCrash, 0, 0, kNothingWritten | 3), add(Act::kMarkDown, 0, 1, 1), show();
        for (int k = 0; k < 4; ++k) work(true), add(Act::kTime, 4, 1);
      }
      add(Act::kCall, 1, 128, 1 | (1 << 12));
      break;
    }
    // The primary has leases, and is cut off. The next primary restarts before it has waited for
    // the end of these leases.
    case 11:
      write(0), work(false), work(false);
      add(Act::kIsolate, 0, 1, 1), show();
      add(Act::kCrash, 0, 1, kNothingWritten | 3);
      for (uint32_t i = 0; i < 5; ++i) add(Act::kRejoin, i);
      for (int i = 0; i < 4; ++i) work(true);
      write(0), work(false), work(false);
      add(Act::kReadAtOld, 0, 0, 1);
      break;
    // The primary is replaced while answers to its heartbeats are on their way. These answers
    // arrive after a read has begun at the old primary.
    case 12:
      write(0), work(false), work(false);
      add(Act::kTime, 4, 1), add(Act::kPump, 2);
      add(Act::kIsolate, 0, 1, 1), show();
      for (int i = 0; i < 3; ++i) work(false);
      write(0), work(false), work(false);
      add(Act::kReadAtOld, 0, 0, 1);
      add(Act::kHeal), add(Act::kPump, 20);
      break;
    // The next primary waits for the end of leases. Meanwhile other replicas join, and later one of
    // them becomes the primary.
    default: {
      add(Act::kIsolate, 0, 1, 1), show(), work(false);
      rejoin();
      for (uint32_t i = 0; i < 5; ++i) add(Act::kAddLearner, i, 1);
      work(true), work(false), work(true), work(true);
      add(Act::kCrash, 0, 3, 3), add(Act::kMarkDown, 0, 1, 1);
      show(), work(false), work(false), work(false);
      write(0), work(false), work(false);
      add(Act::kReadAtOld, 0, 0, 1);
      break;
    }
  }
  return steps;
}

int DrawPrefix(Random& random, bool durable) {
  for (;;) {
    const int which = static_cast<int>(random.Below(13));
    const bool needs_disks = which == 10 || which == 11;
    if (durable || !needs_disks) return which;
  }
}

Totals Walk(uint64_t seed, uint64_t steps_max, int prefix = -1, bool durable = false) {
  Totals totals;
  Random random(seed * 1000003 + 17);
  while (totals.steps < steps_max) {
    uint32_t setup = Draw(random);
    ShardWalk walk(setup, durable);
    bool focused = prefix >= 0 || random.Below(2) == 0;
    std::vector<int> weights = Weights(random, focused, durable);
    uint64_t sum = 0;
    for (int weight : weights) sum += static_cast<uint64_t>(weight);
    std::vector<Step> steps;
    if (focused) steps = Prefix(random, prefix >= 0 ? prefix : DrawPrefix(random, durable));
    uint64_t length = steps.size() + (focused ? 40 + random.Below(80) : 100 + random.Below(400));
    for (uint64_t i = 0; i < length; ++i) {
      if (i >= steps.size()) {
        auto pick = static_cast<int64_t>(random.Below(sum));
        int act = 0;
        while (pick >= weights[act]) pick -= weights[act++];
        steps.push_back({static_cast<Act>(act), Draw(random), Draw(random), Draw(random)});
      }
      walk.Do(steps[i]);
      ++totals.steps;
      if (!walk.violation().empty() || walk.over()) break;
    }
    if (walk.violation().empty() && totals.runs % 8 == 0) {
      steps.push_back({Act::kEnd});
      walk.Do(steps.back());
    }
    ++totals.runs;
    totals.answers += walk.answers;
    totals.reads += walk.reads;
    totals.leased += walk.leased_reads;
    totals.joins += walk.joins;
    totals.moves += walk.moves;
    totals.restores += walk.restores;
    if (walk.violation().empty()) continue;
    totals.violation = walk.violation();
    totals.setup = setup;
    totals.trace = steps;
    break;
  }
  return totals;
}

std::string Replay(uint32_t setup, const std::vector<Step>& steps, bool durable, bool verbose) {
  ShardWalk walk(setup, durable);
  if (verbose) walk.set_verbose();
  for (const Step& step : steps) {
    walk.Do(step);
    if (!walk.violation().empty()) break;
  }
  return walk.violation();
}

// Removes steps that are not needed to find the same violation.
std::vector<Step> Shrink(uint32_t setup, std::vector<Step> steps, const std::string& violation,
                         bool durable) {
  for (size_t chunk = steps.size() / 2; chunk > 0; chunk = chunk > 1 ? chunk / 2 : 0) {
    for (size_t i = 0; i + chunk <= steps.size();) {
      std::vector<Step> fewer(steps.begin(), steps.begin() + static_cast<ptrdiff_t>(i));
      fewer.insert(fewer.end(), steps.begin() + static_cast<ptrdiff_t>(i + chunk), steps.end());
      if (Replay(setup, fewer, durable, false) == violation) {
        steps = std::move(fewer);
      } else {
        i += chunk;
      }
    }
  }
  return steps;
}

void ExpectHolds(bool durable) {
  uint64_t seed = FromEnvironment("TROUPE_WALK_SEED", 1);
  Totals totals = Walk(seed, FromEnvironment("TROUPE_WALK_STEPS", 1'000'000),
                       static_cast<int>(FromEnvironment("TROUPE_WALK_PREFIX", 99)) == 99
                           ? -1
                           : static_cast<int>(FromEnvironment("TROUPE_WALK_PREFIX", 99)),
                       durable);
  std::printf(
      "seed %llu: %llu steps, %llu runs, %llu answers, %llu reads, %llu under lease, "
      "%llu joins, %llu moves, %llu restores\n",
      static_cast<unsigned long long>(seed), static_cast<unsigned long long>(totals.steps),
      static_cast<unsigned long long>(totals.runs), static_cast<unsigned long long>(totals.answers),
      static_cast<unsigned long long>(totals.reads), static_cast<unsigned long long>(totals.leased),
      static_cast<unsigned long long>(totals.joins), static_cast<unsigned long long>(totals.moves),
      static_cast<unsigned long long>(totals.restores));
  if (!totals.violation.empty()) {
    auto steps = Shrink(totals.setup, totals.trace, totals.violation, durable);
    Replay(totals.setup, steps, durable, true);
  }
  EXPECT_EQ(totals.violation, "");
  EXPECT_GT(totals.answers, totals.steps / 100)
      << "the random walk got too few answers to test anything";
  EXPECT_GT(totals.leased, 0u);
  EXPECT_EQ(totals.restores > 0, durable);
}

TEST(ShardModel, HoldsUnderRandomWalks) { ExpectHolds(false); }
TEST(ShardModel, HoldsUnderRandomWalksWhenReplicasAreOnDisk) { ExpectHolds(true); }

struct BrokenRule {
  const Mutation* mutation;
  int prefix;  // The prepared situation that reveals the fault, or -1 for any situation.
  uint64_t steps_max;
  bool durable = false;
};

class ShardModelWithout : public testing::TestWithParam<BrokenRule> {};

TEST_P(ShardModelWithout, IsFoundOut) {
  REQUIRE_MUTATIONS();
  const BrokenRule& broken = GetParam();
  const Mutating mutating(*broken.mutation);
  uint64_t steps = FromEnvironment("TROUPE_MUTATION_STEPS", broken.steps_max);
  Totals totals =
      Walk(FromEnvironment("TROUPE_WALK_SEED", 1), steps, broken.prefix, broken.durable);
  std::printf("%s: %s after %llu steps\n", broken.mutation->name.data(),
              totals.violation.empty() ? "NOT FOUND" : totals.violation.c_str(),
              static_cast<unsigned long long>(totals.steps));
  if (std::getenv("TROUPE_WALK_VERBOSE") != nullptr && !totals.violation.empty()) {
    auto trace = Shrink(totals.setup, totals.trace, totals.violation, broken.durable);
    Replay(totals.setup, trace, broken.durable, true);
  }
  EXPECT_NE(totals.violation, "");
}

INSTANTIATE_TEST_SUITE_P(
    Rule, ShardModelWithout,
    testing::Values(
        BrokenRule{&kAcceptOldEpochs, -1, 3'000'000}, BrokenRule{&kLeaseFromReceipt, 5, 3'000'000},
        BrokenRule{&kGrowBeforeTail, -1, 3'000'000}, BrokenRule{&kGrowInLeaseWait, 9, 3'000'000},
        BrokenRule{&kRecordOutsideBatch, -1, 3'000'000}, BrokenRule{&kNoUnion, 6, 3'000'000},
        BrokenRule{&kReleasedByShrink, -1, 3'000'000},
        BrokenRule{&kMinIsrAtAdmission, -1, 3'000'000},
        BrokenRule{&kAnswerBeforeReconciled, 8, 3'000'000}, BrokenRule{&kNoLeaseWait, 0, 3'000'000},
        BrokenRule{&kUngrantedLeaseCounts, 0, 3'000'000},
        BrokenRule{&kShortLeaseCountsLong, 0, 3'000'000},
        BrokenRule{&kFirstAnswerConfirms, 12, 3'000'000},
        BrokenRule{&kMoveWhileServing, 3, 3'000'000},
        BrokenRule{&kPendingNotElectable, 7, 3'000'000}, BrokenRule{&kMarkAhead, -1, 3'000'000},
        BrokenRule{&kNoRestamp, -1, 3'000'000}, BrokenRule{&kExceptionLost, -1, 3'000'000},
        BrokenRule{&kEarlierLinkCounts, -1, 3'000'000},
        BrokenRule{&kAnsweredBeforeFlush, -1, 3'000'000, true},
        BrokenRule{&kAcknowledgedUnwritten, -1, 3'000'000, true},
        BrokenRule{&kSyncedUnwritten, 10, 3'000'000, true},
        BrokenRule{&kLeadsAtOnce, 11, 3'000'000, true}),
    [](const auto& info) { return std::string(info.param.mutation->name); });

}  // namespace
}  // namespace troupe
