// Tests of call ids: a call that runs again has the same id, and different calls have different
// ids.
#include "troupe/actors/calls/call.h"

#include <set>

#include "gtest/gtest.h"

namespace troupe {
namespace {

const ActorId kAlice{1, "alice"};
const ActorId kBob{1, "bob"};

CallId Numbered(const ActorId& caller, uint64_t number) {
  return ActorCall{caller, Id128{0, number}};
}

TEST(InboundId, OfTwoCallersWhoUseOneNumberDiffers) {
  EXPECT_NE(InboundId(Numbered(kAlice, 7)), InboundId(Numbered(kBob, 7)));
  EXPECT_NE(InboundId(Numbered({2, "alice"}, 7)), InboundId(Numbered(kAlice, 7)));
  EXPECT_NE(InboundId(Numbered(kAlice, 8)), InboundId(Numbered(kAlice, 7)));
  EXPECT_NE(InboundId(ClientCall{{1, 1}, 7}), InboundId(ClientCall{{1, 2}, 7}));
  EXPECT_NE(InboundId(ClientCall{{1, 1}, 7}), InboundId(ClientCall{{1, 1}, 8}));
}

// When an actor makes a call, the id is derived from four things: the incoming call that the actor
// is handling, the callee, the method, and the ordinal (how often the actor has called this method
// of this callee before).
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
