// Tests of GrantsGiven, which remembers the leases that must end before a new primary may serve.
#include "troupe/actors/replication/lease.h"

#include "gtest/gtest.h"
#include "mutating.h"
#include "start_time.h"

namespace troupe {
namespace {

const absl::Time kLater = kStart + absl::Seconds(1);
constexpr ReplicaId kSelf = 9;

TEST(GrantsGiven, AreWaitedForButNotOnesOwn) {
  GrantsGiven grants;
  grants.Note(kStart, 1, 5, kLater);
  grants.Note(kStart, kSelf, 6, kLater + absl::Seconds(1));
  EXPECT_EQ(grants.WaitUntil(kSelf), kLater);
}

TEST(GrantsGiven, ToSeveralPrimariesAreAllWaitedFor) {
  GrantsGiven grants;
  grants.Note(kStart, 1, 5, kLater + absl::Seconds(1));
  grants.Note(kStart, 2, 6, kLater);
  EXPECT_EQ(grants.WaitUntil(kSelf), kLater + absl::Seconds(1));
  if (!kHasMutations) return;
  const Mutating mutating(kWaitForLastOnly);
  EXPECT_EQ(grants.WaitUntil(kSelf), kLater);
}

TEST(GrantsGiven, ToWhoIsDeadOrHandedOverAreVoid) {
  GrantsGiven grants;
  grants.Note(kStart, 1, 5, kLater);
  grants.Void(2, 6);
  EXPECT_EQ(grants.WaitUntil(kSelf), kLater);
  grants.Void(1, 6);
  EXPECT_EQ(grants.WaitUntil(kSelf), absl::InfinitePast());
  grants.Note(kStart, 1, 7, kLater);
  const Mutating mutating(kWaitVoidedByAny, kHasMutations);
  grants.Void(2, 8);
  EXPECT_EQ(grants.WaitUntil(kSelf) == kLater, !kHasMutations);
}

// Replica 1 was the primary until epoch 6, and got a new lease as the primary of epoch 8. A late
// Void() cancels its leases up to epoch 6. The lease of epoch 8 must stay valid.
TEST(GrantsGiven, ToWhomLedAgainSinceCount) {
  GrantsGiven grants;
  grants.Note(kStart, 1, 8, kLater);
  grants.Void(1, 6);
  EXPECT_EQ(grants.WaitUntil(kSelf), kLater);
  const Mutating mutating(kLaterGrantsVoid, kHasMutations);
  grants.Void(1, 6);
  EXPECT_EQ(grants.WaitUntil(kSelf) == kLater, !kHasMutations);
}

}  // namespace
}  // namespace troupe
