// StrangerQueue: wasted time is limited, and a flood does not keep others waiting.
#include "troupe/runtime/tls/stranger_queue.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

class StrangerQueueTest : public ::testing::Test {
 protected:
  using Work = StrangerQueue::Work;
  using Port = StrangerQueue::Port;
  enum class Outcome { kWasted, kProved };

  // Offers a millisecond of work in each millisecond of 20 seconds. Returns how many ran.
  int Flood(const Work& work, Outcome outcome) {
    int ran = 0;
    for (int i = 0; i < 20'000; ++i, now_ += absl::Milliseconds(1)) {
      queue_.Add(work);
      if (!queue_.Take(now_)) continue;
      ++ran;
      queue_.Charge(work, absl::Milliseconds(1));
      if (outcome == Outcome::kProved) queue_.Refund(work, absl::Milliseconds(1));
    }
    now_ += absl::Milliseconds(4);
    return ran;
  }

  const Work mallory_{Port::kPublic, "mallory"};
  absl::Time now_;
  StrangerQueue queue_{0.25};
};

TEST_F(StrangerQueueTest, WastedTimeIsLimited) {
  EXPECT_NEAR(Flood(mallory_, Outcome::kWasted), 2000 + 20'000 / 4, 2);
}

TEST_F(StrangerQueueTest, ThoseWhoProveThemselvesAreNotThrottled) {
  EXPECT_EQ(Flood(mallory_, Outcome::kProved), 20'000);
}

TEST_F(StrangerQueueTest, AnotherAddressComesBeforeAFloodEvenIfThatSucceeds) {
  for (const Outcome outcome : {Outcome::kProved, Outcome::kWasted}) {
    Flood(mallory_, outcome);
    const auto ann = queue_.Add({Port::kPublic, "ann"});
    queue_.Add(mallory_);
    EXPECT_EQ(queue_.Take(now_), ann);
  }
}

TEST_F(StrangerQueueTest, ReplaysLeaveTheBudgetToOthersOfTheirAddress) {
  EXPECT_LT(Flood({Port::kPublic, "mallory", StrangerQueue::Rank::kReplayed}, Outcome::kWasted),
            700);
  for (int i = 0; i < 1500; ++i) {
    const auto fresh = queue_.Add(mallory_);
    ASSERT_EQ(queue_.Take(now_), fresh);
    queue_.Charge(mallory_, absl::Milliseconds(1));
  }
}

TEST_F(StrangerQueueTest, AFullPublicPortDoesNotKeepNodesOut) {
  for (int i = 0; queue_.Add({Port::kPublic, std::to_string(i)}); ++i) ASSERT_LT(i, 100'000);
  const auto node = queue_.Add({Port::kCluster, "node"});
  ASSERT_TRUE(node);
  const auto first = queue_.Take(now_), second = queue_.Take(now_);
  EXPECT_TRUE(first == node || second == node);
}

TEST_F(StrangerQueueTest, BegunWorkComesFirstAndThenTheNewestThatStillWaits) {
  const auto begun = queue_.Add({Port::kPublic, "mallory", StrangerQueue::Rank::kBegun});
  const auto older = queue_.Add(mallory_), newer = queue_.Add(mallory_);
  queue_.Remove(*queue_.Add(mallory_));
  for (const auto& next : {begun, newer, older}) EXPECT_EQ(queue_.Take(now_), next);
  EXPECT_TRUE(queue_.empty());
}

}  // namespace
}  // namespace troupe
