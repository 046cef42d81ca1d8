#include "troupe/actors/channels/outbox.h"

#include <gmock/gmock.h>

#include "troupe/actors/calls/call.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;

// The outbox of the durable shard 0, which has sent three letters to shard 1 in memory.
class OutboxTest : public ::testing::Test, private ParcelSink {
 protected:
  OutboxTest() {
    map_.roles = {{"", 1, 1, true}, {"", 1, 1, false}};
    map_.shards.resize(2);
    for (uint64_t seq : {1, 2, 3}) {
      Letter letter({{5, "caller"}, {6, "callee"}, 7, 8, EmptyResults().words()});
      letter.Stamp({log_.sender(), {1, seq}, 0, 1});
      outbox_.Add({}, map_, log_.Add(std::move(letter)));
    }
    outbox_.Flush({});
  }
  std::string* Send(const Parcel& parcel) override {
    sent_ = parcel;
    return &body_;
  }
  // Returns the numbers of the letters that the receiver's next lineage gets.
  std::vector<uint64_t> LoseReceiver() {
    body_.clear();
    ++map_.shards[1].lineage;
    outbox_.OnMap({}, map_);
    std::vector<uint64_t> numbers;
    for (std::string_view in = body_; !in.empty();)
      numbers.push_back(Letter::Take(in).number().seq);
    return numbers;
  }

  ClusterState map_;
  ChannelLog log_{0, 1};
  Outbox outbox_{0, 0, 1, log_, *this};
  Parcel sent_;
  std::string body_;
};

TEST_F(OutboxTest, HoldsConfirmedLettersUntilAProbeShowsThatTheyHaveRun) {
  outbox_.OnReply({}, sent_.Reply(Parcel::Kind::kConfirmation, {1, 3}));
  outbox_.OnReply({}, sent_.Reply(Parcel::Kind::kAllRun, {1, 1}));
  EXPECT_THAT(LoseReceiver(), ElementsAre(2, 3));
  outbox_.OnReply({}, sent_.Reply(Parcel::Kind::kAllRun, {1, 3}));
  EXPECT_TRUE(outbox_.empty());
  EXPECT_FALSE(log_.has_letters());
}

TEST_F(OutboxTest, HoldsALetterAlthoughALaterOneHasRun) {
  outbox_.OnHasRun({}, sent_.Reply(Parcel::Kind::kLetters), {1, 2});
  EXPECT_THAT(LoseReceiver(), ElementsAre(1, 3));
}

TEST_F(OutboxTest, ItsFloorIsBelowEachLetterThatItHolds) {
  EXPECT_EQ(outbox_.Floor(), (LetterNumber{1, 0}));
  outbox_.OnHasRun({}, sent_.Reply(Parcel::Kind::kLetters), {1, 1});
  EXPECT_EQ(outbox_.Floor(), (LetterNumber{1, 1}));
  outbox_.OnReply({}, sent_.Reply(Parcel::Kind::kConfirmation, {1, 3}));
  EXPECT_EQ(outbox_.Floor(), (LetterNumber{1, 1}));
  outbox_.OnReply({}, sent_.Reply(Parcel::Kind::kAllRun, {1, 3}));
  EXPECT_EQ(outbox_.Floor(), (LetterNumber{1, 3}));
}

TEST_F(OutboxTest, GivesUpOnlyTheCallsOfUsersThatMayHaveReachedALostReceiver) {
  const auto add = [this](uint64_t seq, uint64_t interface_id) {
    Letter letter({{5, "caller"}, {6, "callee"}, interface_id, 8, EmptyResults().words()});
    letter.Stamp({log_.sender(), {1, seq}, 0, 1});
    outbox_.Add({}, map_, log_.Add(std::move(letter)));
    outbox_.Flush({});
  };
  outbox_.OnReply({}, sent_.Reply(Parcel::Kind::kConfirmation, {1, 2}));
  add(4, kActivationInterface);
  EXPECT_TRUE(outbox_.TakeLost({}, map_).empty());
  const ShardState before = std::exchange(map_.shards[1].state, ShardState::kLost);
  EXPECT_EQ(outbox_.TakeLost({}, map_).size(), 3u);
  add(5, 7);
  map_.shards[1].state = before;
  EXPECT_THAT(LoseReceiver(), ElementsAre(4, 5));
  EXPECT_TRUE(outbox_.TakeLost({}, map_).empty());
}

TEST_F(OutboxTest, IgnoresALateReplyOfALostReceiver) {
  const Parcel late = sent_.Reply(Parcel::Kind::kAllRun, {1, 3});
  LoseReceiver();
  outbox_.OnReply({}, late);
  EXPECT_THAT(LoseReceiver(), ElementsAre(1, 2, 3));
}

}  // namespace
}  // namespace troupe
