#include "troupe/actors/channels/channel_log.h"

#include <gtest/gtest.h>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

Letter LetterFor(const std::string& key, CallMetadata metadata = {}) {
  return Letter({{5, "caller"}, {6, key}, 7, 8, EmptyResults().words(), std::move(metadata)});
}

// A log, and what its replicas store.
struct LogWithReplica {
  size_t Write() {
    size_t bytes = 0;
    log->Write([&](const ActorId& row, ActorChange&& change) {
      change.removed ? (void)rows.erase(row) : (void)(rows[row] += change.appended);
      bytes += change.appended.size();
    });
    return bytes;
  }
  ChannelLog::Loaded FailOver() { return log.emplace(0, 2).Load({rows.begin(), rows.end()}); }
  size_t stored() const {
    size_t bytes = 0;
    for (const auto& [row, books] : rows) bytes += books.size();
    return bytes;
  }
  std::optional<ChannelLog> log{std::in_place, 0, 1};
  std::map<ActorId, std::string> rows;
};

TEST(Letter, HasItsContentAndIsRefusedIfCutShort) {
  const Letter sent = LetterFor("key", {{"a", "b"}});
  std::string_view in = sent.bytes();
  const Letter::Content got = Letter::Take(in).content();
  EXPECT_EQ(ActorId(got.caller), (ActorId{5, "caller"}));
  EXPECT_EQ(ActorId(got.target), (ActorId{6, "key"}));
  EXPECT_EQ(got.metadata.Find("a"), "b");
  EXPECT_TRUE(got.params.asBytes() == EmptyResults().words().asBytes());
  for (size_t size = 0; size < sent.bytes().size(); ++size)
    EXPECT_THROW(Letter::Take(in = sent.bytes().substr(0, size)), kj::Exception);
}

TEST(ChannelLog, GivesTheNextPrimaryItsLettersInOrderAndItsNumbers) {
  const auto describe = [](const std::vector<HeldLetter*>& letters) {
    std::vector<std::string> out;
    for (const auto* one : letters) out.emplace_back(one->bytes());
    return out;
  };
  Random random(1);
  LogWithReplica shard;
  std::vector<HeldLetter*> held;
  std::map<SenderId, LetterNumber> taken;
  for (uint64_t i = 1; i < 20'000; ++i) {
    if (held.empty() || random.Chance(i / 2000 % 2 == 0 ? 0.6 : 0.35)) {
      held.push_back(&shard.log->Add(LetterFor(std::to_string(i).append(random.Below(900), 'k'))));
    } else {
      const auto one = held.begin() + random.Below(held.size());
      shard.log->Remove(**one);
      held.erase(one);
    }
    if (i % 1500 == 0) shard.log->Renew();
    const SenderId sender = random.Below(300);
    if (random.Chance(0.1)) shard.log->SetTaken(sender, taken[sender] = {1, i});
    if (!random.Chance(0.2)) continue;
    shard.Write();
    if (!random.Chance(0.03)) continue;
    const auto before = describe(held);
    ASSERT_TRUE(describe(held = shard.FailOver().letters) == before) << i;
    ASSERT_EQ(shard.log->sender(), 1u);
    for (const auto& [from, number] : taken) ASSERT_EQ(shard.log->TakenFrom(from), number);
  }
}

TEST(ChannelLog, WritesNoLetterThatIsGoneBeforeTheBatch) {
  LogWithReplica shard;
  shard.log->Remove(shard.log->Add(LetterFor("brief")));
  EXPECT_EQ(shard.Write(), 0u);
}

TEST(ChannelLog, LettersThatStayPinNoOthersAndCostInProportion) {
  LogWithReplica shard;
  constexpr size_t kLetters = 50'000, kOneStaysOf = 50;
  size_t written = 0;
  for (size_t i = 0; i < kLetters; ++i) {
    HeldLetter& letter = shard.log->Add(LetterFor("key"));
    written += shard.Write();
    if (i % kOneStaysOf != 0) shard.log->Remove(letter);
  }
  const size_t told = kLetters * LetterFor("key").bytes().size();
  EXPECT_LT(shard.stored(), 3 * told / kOneStaysOf);
  EXPECT_LT(written, 3 * told);
}

TEST(ChannelLog, ThatIsMalformedSaysSoAndKeepsLaterLetters) {
  LogWithReplica shard;
  shard.log->Add(LetterFor("before"));
  shard.Write();
  shard.rows.begin()->second += "junk";
  EXPECT_TRUE(shard.FailOver().malformed);
  shard.log->Add(LetterFor("after"));
  shard.Write();
  EXPECT_EQ(shard.FailOver().letters.size(), 2u);
}

}  // namespace
}  // namespace troupe
