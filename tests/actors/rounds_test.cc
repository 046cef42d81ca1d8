// Tests of Rounds and OwedAnswers: the answer to a frame acknowledges exactly the batches that the
// other node has (docs/protocol.md P3.33).
#include "troupe/actors/replication/rounds.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "mutating.h"
#include "troupe/actors/replication/owed_answers.h"
#include "troupe/rpc/limits.h"

namespace troupe {
namespace {

class RoundsTest : public testing::Test {
 protected:
  static constexpr ReplicaId kTarget = 7;

  // Sends a frame with a batch of each shard, and returns its number. Odd shards are durable.
  uint64_t SendBatchesOf(std::vector<ShardId> shards) {
    for (ShardId shard : shards) rounds.Add({.shard = shard, .durable = shard % 2}, "updates");
    rounds.Flush();
    return ReplicaFrame(frames.back()).head().number;
  }
  // Returns the shards that get a receipt. A question mark follows those that are only taken.
  std::string Answer(FrameHead head, std::vector<uint32_t> exceptions = {}) {
    if (head.target == 0) head.target = kTarget;
    std::string shards;
    FrameWriter([&](FrameHead& whole, std::string_view body) {
      rounds.OnAnswer(ReplicaFrame(ReplicaFrame::Join(whole, body)), [&](const Receipt& receipt) {
        absl::StrAppend(&shards, receipt.shard, receipt.kept ? "" : "?");
      });
    }).Flush(head, exceptions);
    return shards;
  }

  std::vector<std::string> frames;
  Rounds rounds{kTarget, [this](FrameHead& head, std::string_view body) {
                  frames.push_back(ReplicaFrame::Join(head, body));
                }};
};

TEST_F(RoundsTest, AnAnswerAcknowledgesAllBatchesButItsExceptionsOnce) {
  const uint64_t number = SendBatchesOf({0, 2, 4, 6, 8});
  EXPECT_TRUE(rounds.under_way());
  EXPECT_EQ(Answer({.taken = number}, {0, 3}), "248");
  EXPECT_FALSE(rounds.under_way());
  EXPECT_EQ(Answer({.taken = number}), "");
}

TEST_F(RoundsTest, OnlyDurableBatchesWaitForTheLog) {
  const uint64_t first = SendBatchesOf({1, 2, 3});
  EXPECT_EQ(Answer({.taken = first}, {2}), "1?2");
  const uint64_t second = SendBatchesOf({5});
  EXPECT_EQ(Answer({.taken = second}), "5?");
  const uint64_t third = SendBatchesOf({7});
  EXPECT_EQ(Answer({.taken = third}), "7?");
  EXPECT_EQ(Answer({.written = second}), "15");
  EXPECT_EQ(Answer({.written = third}), "7");
}

TEST_F(RoundsTest, NoLaterAnswerCountsForAFrameWhoseExceptionsAreUnknown) {
  SendBatchesOf({1, 2});
  const uint64_t later = SendBatchesOf({3});
  EXPECT_EQ(Answer({.taken = later, .written = later}), "3?3");
}

TEST_F(RoundsTest, NoAnswerOfAnEarlierLinkOrOfAnotherProcessCounts) {
  const uint64_t earlier = SendBatchesOf({2});
  rounds.Disconnect();
  const uint64_t number = SendBatchesOf({4});
  EXPECT_EQ(Answer({.taken = earlier}), "");
  EXPECT_EQ(Answer({.target = kTarget - 1, .taken = number}), "");
  EXPECT_EQ(Answer({.taken = number}), "4");
}

TEST_F(RoundsTest, BatchesThatFillSeveralFramesAreAcknowledgedFrameByFrame) {
  const std::string large(kFrameBytesMax / 5, 'u');
  for (ShardId shard : {0, 2, 4}) rounds.Add({.shard = shard}, large);
  rounds.Flush();
  ASSERT_EQ(frames.size(), 3u);
  for (size_t i = 0; i < frames.size(); ++i) {
    EXPECT_TRUE(rounds.under_way());
    EXPECT_EQ(Answer({.taken = ReplicaFrame(frames[i]).head().number}), std::to_string(2 * i));
  }
  EXPECT_FALSE(rounds.under_way());
}

TEST(OwedAnswers, EachLinkGetsOneAnswerForTheFramesThatTheLogHas) {
  OwedAnswers<char> owed;
  owed.Add(1, 'a', {.number = 10});
  owed.Add(2, 'b', {.number = 20});
  owed.Add(3, 'c', {.number = 30});
  owed.Add(4, 'a', {.number = 11});
  owed.Add(5, 'b', {.number = 21});
  owed.Add(5, {.to = 9, .message = {.body = Ack()}});
  owed.Forget('c');
  const auto flush = [&owed](uint64_t entry) {
    std::string sent;
    owed.OnFlushed(
        entry, [&](char link, FrameHead head) { sent += link + std::to_string(head.written); },
        [&](const auto&) { sent += "ack"; });
    return sent;
  };
  EXPECT_EQ(flush(4), "b20a11");
  EXPECT_EQ(flush(4), "");
  EXPECT_EQ(flush(5), "b21ack");
}

}  // namespace
}  // namespace troupe
