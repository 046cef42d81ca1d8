// Moves shards to other nodes while the shards' actors call each other. A method in moving shard A
// may wait for a call to moving shard B, while a method in B waits for a call to A. Both methods
// must be able to finish. If they could not, calls would hang until the hand-over is given up.
#include <algorithm>

#include "../seeds.h"
#include "cluster_fixture.h"
#include "relay.h"

namespace troupe {
namespace {

constexpr int kActors = 60;  // The number of calling actors, and of called actors.
// There are four callers for each calling actor, so that calls wait at the actors, and methods
// begin while shards move.
constexpr int kCallers = 240;

class HandoverTest : public ClusterFixture {
 protected:
  HandoverTest() {
    registry_.Host<RelayActor>();
    registry_.Host<HandActor>();
  }

  void StartPassing() {
    for (int i = 0; i < kCallers; ++i) Pass(i % kActors);
  }
  // Calls one Relay actor, which adds 1 to the value of another Relay actor. Makes the next such
  // call after the answer.
  void Pass(int from) {
    if (stop_) return;
    ++open_;
    const std::string to = "to" + std::to_string((from + ++passed_) % kActors);
    auto passed = client_->Get<Relay>("from" + std::to_string(from)).Pass(to).AsPromise();
    tasks_.add(passed.then([this, from, began = Now()] {
      longest_ = std::max(longest_, Now() - began);
      --open_;
      Pass(from);
    }));
  }
  void StopPassing() {
    stop_ = true;
    ASSERT_TRUE(cluster_->RunUntil([&] { return open_ == 0; }));
    uint64_t added = 0;
    for (int i = 0; i < kActors; ++i) {
      added += cluster_->Await(client_->Get<Relay>("to" + std::to_string(i)).Value());
    }
    EXPECT_EQ(added, static_cast<uint64_t>(passed_));
  }
  absl::Time Now() { return cluster_->world().machine("client").control().clock().Now(); }

  int passed_ = 0;
  int open_ = 0;
  bool stop_ = false;
  absl::Duration longest_;
};

TEST_P(HandoverTest, OfANodeThatLeavesIsHardlyFelt) {
  Start({"a", "b", "c", "d"});
  StartPassing();
  cluster_->Run(absl::Seconds(1));
  cluster_->Leave("b");
  ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has("b"); }, absl::Seconds(5)))
      << cluster_->Describe();
  cluster_->Run(absl::Seconds(1));
  StopPassing();
  EXPECT_LT(longest_, absl::Milliseconds(300));
}

// A node that leaves waits until its long methods have ended. This must not delay other calls.
TEST_P(HandoverTest, OfANodeWithLongTurnsIsHardlyFelt) {
  Start({"a", "b", "c", "d"});
  StartPassing();
  cluster_->Run(absl::Seconds(1));
  int late = 0;
  for (int i = 0; i < 8; ++i) {
    auto added = client_->Get<Relay>("slow" + std::to_string(i)).AddLater(3000).AsPromise();
    tasks_.add(added.then([&late](auto&&) { ++late; }));
  }
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Leave("b");
  ASSERT_TRUE(cluster_->RunUntil([&] { return !cluster_->has("b"); }, absl::Seconds(10)))
      << cluster_->Describe();
  cluster_->Run(absl::Seconds(3));
  StopPassing();
  EXPECT_LT(longest_, absl::Milliseconds(700));
  EXPECT_EQ(late, 8);
}

TEST_P(HandoverTest, ToNodesThatJoinIsHardlyFelt) {
  auto options = Options();
  options.config.shards = 48;
  Start({"a", "b", "c"}, options);
  StartPassing();
  cluster_->Run(absl::Seconds(1));
  for (const char* name : {"d", "e", "f"}) cluster_->Add(name);
  const auto all_lead = [&] {
    for (const char* name : {"d", "e", "f"}) {
      if (cluster_->node(name).primaries() < 6) return false;
    }
    return true;
  };
  ASSERT_TRUE(cluster_->RunUntil(all_lead)) << cluster_->Describe();
  StopPassing();
  EXPECT_LT(longest_, absl::Milliseconds(300));
}

INSTANTIATE_TEST_SUITE_P(Seeds, HandoverTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 5))));

}  // namespace
}  // namespace troupe
