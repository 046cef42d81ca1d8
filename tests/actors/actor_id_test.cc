// Tests of ActorId: its text, its hash and its shard never change.
#include "troupe/actors/names/actor_id.h"

#include <vector>

#include "gtest/gtest.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr uint64_t kPaperKey0 = 0x0706050403020100;
constexpr uint64_t kPaperKey1 = 0x0f0e0d0c0b0a0908;

TEST(SipHash, GivesTheVectorsOfItsSpecification) {
  std::vector<unsigned char> bytes;
  EXPECT_EQ(SipHash24(kPaperKey0, kPaperKey1, bytes), 0x726fdb47dd0e0e31u);
  for (unsigned char i = 0; i < 15; ++i) bytes.push_back(i);
  EXPECT_EQ(SipHash24(kPaperKey0, kPaperKey1, bytes), 0xa129ca6149be45e5u);
  EXPECT_EQ(SipHash24(kPaperKey0, kPaperKey1, std::span(bytes).first(1)), 0x74f839c593dc67fdu);
  EXPECT_EQ(SipHash24(kPaperKey0, kPaperKey1, std::span(bytes).first(8)), 0x93f5f5799a932462u);
}

TEST(ActorId, PrintsTypeAndKeyWithoutControlBytes) {
  EXPECT_EQ((ActorId{0xd51c1c5f, "alice"}.ToString()), "00000000d51c1c5f/alice");
  EXPECT_EQ((ActorId{1, std::string("a b\n\\", 5)}.ToString()), "0000000000000001/a b\\x0a\\");
}

TEST(ActorId, ShowsAKeyAsItWasTypedAndReadsThatBack) {
  for (const char* key : {"Zoë Müller", "CORP\\xavier", "a\\\\b", "李 'x' $y"})
    EXPECT_EQ((ActorId{1, key}.ToString("User")), std::string("User/") + key);
  for (const char* key : {"a\\x41", "\\\\x41\\", "\\x5c", "\\\n", "Zo\xc3", "\\x\xff"})
    EXPECT_EQ(ParseShownKey(ShownKey(key)), key);
}

TEST(ShardOf, NeverChanges) {
  // All nodes and clients must agree on these numbers. If they changed, calls would go to shards
  // that do not hold the actor.
  EXPECT_EQ(ActorKeyHash(ActorId{0, ""}), 5723150693383494078u);
  EXPECT_EQ(ActorKeyHash(ActorId{0xd51c1c5f, "alice"}), 11333622448910336291u);
  EXPECT_EQ(ShardOf(ActorId{0xd51c1c5f, "alice"}, 256), 35u);
}

TEST(ShardOf, IsThatOfTheAffinityForAllTypes) {
  EXPECT_EQ(AffinityOf("{cart7}/items"), "cart7");
  EXPECT_EQ(AffinityOf("eu/{cart7}{x}"), "cart7");
  EXPECT_EQ(AffinityOf("a}{b}"), "b");
  EXPECT_EQ(AffinityOf("{}x"), "");
  EXPECT_EQ(AffinityOf("{cart7"), "");
  const ShardId shard = ShardOf(ActorId{1, "{cart7}/items"}, 65536);
  EXPECT_EQ(ShardOf(ActorId{2, "{cart7}/payment"}, 65536), shard);
  EXPECT_EQ(ShardOf(ActorId{3, "eu/{cart7}"}, 65536), shard);
  EXPECT_EQ(shard, ActorKeyHash(ActorId{0, "cart7"}) % 65536);
  EXPECT_NE(ShardOf(ActorId{1, "cart7"}, 65536), ShardOf(ActorId{2, "cart7"}, 65536));
  // If a key has a part in braces, only this part decides the shard. Without a closing brace, or
  // with nothing in the braces, the whole key does.
  for (const char* key : {"{cart7", "{}items", "}cart7{"}) {
    EXPECT_EQ(ShardOf(ActorId{1, key}, 65536), ActorKeyHash(ActorId{1, key}) % 65536) << key;
  }
}

TEST(KeyBeside, IsInTheShardOfTheActorThatItIsMadeFor) {
  for (const char* key : {"alice", "bob", "", "a}b", "{alice", "{x}/y"}) {
    const ActorId actor{7, key};
    const std::string beside = KeyBeside(actor, "items");
    EXPECT_EQ(ShardOf(ActorId{8, beside}, 256), ShardOf(ActorId{9, beside}, 256)) << beside;
    for (const uint32_t shards : {7, 256, 65536})
      EXPECT_EQ(ShardOf(ActorId{8, beside}, shards), ShardOf(actor, shards)) << beside;
    EXPECT_EQ(KeyBeside(actor, "items"), beside);
    EXPECT_NE(KeyBeside(actor, "payments"), beside);
  }
  EXPECT_EQ(KeyBeside({7, "{x}/y"}, "items"), "{x}/items");
  EXPECT_NE(KeyBeside({7, "alice"}, "items"), KeyBeside({7, "bob"}, "items"));
}

TEST(ShardOf, SpreadsKeysEvenly) {
  std::vector<int> count(64);
  for (int i = 0; i < 64000; ++i) ++count[ShardOf(ActorId{7, "user-" + std::to_string(i)}, 64)];
  for (int n : count) {
    EXPECT_GT(n, 850);
    EXPECT_LT(n, 1150);
  }
}

}  // namespace
}  // namespace troupe
