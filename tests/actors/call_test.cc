// Tests of call ids: a call that runs again has the same id, and different calls have different
// ids.
#include "troupe/actors/calls/call.h"

#include <set>

#include "gtest/gtest.h"
#include "troupe/actors/names/pool_key.h"

namespace troupe {
namespace {

const ActorId kAlice{1, "alice"};
const ActorId kBob{1, "bob"};

CallHeader Numbered(const ActorId& caller, uint64_t number, const ActorId& callee = {}) {
  return {.actor = callee, .id = ActorCall{caller, Id128{0, number}}};
}

CallHeader OfClient(Id128 client, uint64_t sequence) {
  return {.actor = {}, .id = ClientCall{client, sequence}};
}

TEST(InboundId, OfTwoCallersWhoUseOneNumberDiffers) {
  EXPECT_NE(InboundId(Numbered(kAlice, 7)), InboundId(Numbered(kBob, 7)));
  EXPECT_NE(InboundId(Numbered({2, "alice"}, 7)), InboundId(Numbered(kAlice, 7)));
  EXPECT_NE(InboundId(Numbered(kAlice, 8)), InboundId(Numbered(kAlice, 7)));
  EXPECT_NE(InboundId(OfClient({1, 1}, 7)), InboundId(OfClient({1, 2}, 7)));
  EXPECT_NE(InboundId(OfClient({1, 1}, 7)), InboundId(OfClient({1, 1}, 8)));
}

TEST(InboundId, DiffersByCalleeButNotByTheObjectOfAPool) {
  const auto to = [](const ActorId& callee) { return InboundId(Numbered(kAlice, 7, callee)); };
  EXPECT_NE(to({1, "a"}), to({1, "b"}));
  EXPECT_NE(to({1, PoolKey(1)}), to({2, PoolKey(1)}));
  EXPECT_EQ(to({1, PoolKey(1)}), to({1, PoolKey(2)}));
}

TEST(DerivedId, DiffersByInboundCallCalleeMethodAndOrdinal) {
  const Id128 by_alice = InboundId(Numbered(kAlice, 7));
  const Id128 by_bob = InboundId(Numbered(kBob, 7));
  const ActorId callee{3, "carol"};
  std::set<Id128> ids = {
      DerivedId(by_alice, callee, 5, 0, 0), DerivedId(by_bob, callee, 5, 0, 0),
      DerivedId(by_alice, kBob, 5, 0, 0),   DerivedId(by_alice, callee, 6, 0, 0),
      DerivedId(by_alice, callee, 5, 1, 0), DerivedId(by_alice, callee, 5, 0, 1)};
  EXPECT_EQ(ids.size(), 6u);
  EXPECT_TRUE(ids.contains(DerivedId(by_alice, callee, 5, 0, 0)));
}

}  // namespace
}  // namespace troupe
