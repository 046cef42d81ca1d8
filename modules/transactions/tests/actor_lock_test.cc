#include "troupe/transactions/protocol/actor_lock.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

TransactionStamp Call(int64_t age, uint64_t id, Grant grant = {}) {
  return {{1, id}, age, absl::Seconds(1), {7, "first"}, grant};
}
ActorLock HeldBy(int64_t age, uint64_t id) {
  ActorLock lock;
  lock.id = {1, id};
  lock.age = age;
  lock.grant = {3, 8};
  return lock;
}

TEST(ActorLock, IsTakenByTheFirstCallThatKnowsOfNone) {
  EXPECT_EQ(Judge(nullptr, Call(5, 1)), LockVerdict::kTakes);
  EXPECT_EQ(Judge(nullptr, Call(5, 1, {3, 8})), LockVerdict::kGone);
}

TEST(ActorLock, RunsTheCallsOfItsTransactionUnderItsGrant) {
  const ActorLock lock = HeldBy(5, 1);
  EXPECT_EQ(Judge(&lock, Call(5, 1)), LockVerdict::kRuns);
  // The same transaction (id 1) calls again after a restart, which changed its age from 5 to 9. It
  // still holds the lock, so the call runs.
  EXPECT_EQ(Judge(&lock, Call(9, 1)), LockVerdict::kRuns);
  EXPECT_EQ(Judge(&lock, Call(5, 1, {3, 8})), LockVerdict::kRuns);
  EXPECT_EQ(Judge(&lock, Call(5, 1, {3, 7})), LockVerdict::kGone);
  EXPECT_EQ(Judge(&lock, Call(5, 1, {2, 8})), LockVerdict::kGone);
}

TEST(ActorLock, IsWaitedForByTheOlderAlone) {
  const ActorLock lock = HeldBy(5, 4);
  EXPECT_EQ(Judge(&lock, Call(4, 9)), LockVerdict::kWaits);
  EXPECT_EQ(Judge(&lock, Call(6, 1)), LockVerdict::kConflict);
  // Both transactions are equally old, so only the one with the lower id may wait for the other.
  EXPECT_EQ(Judge(&lock, Call(5, 3)), LockVerdict::kWaits);
  EXPECT_EQ(Judge(&lock, Call(5, 5)), LockVerdict::kConflict);
  EXPECT_EQ(Judge(&lock, Call(4, 9, {3, 2})), LockVerdict::kGone);
}

TEST(ActorLock, IsWaitedForByAYoungerRunThatHasNoLock) {
  const ActorLock lock = HeldBy(5, 4);
  TransactionStamp call = Call(6, 1);
  call.is_first_call = true;
  EXPECT_EQ(Judge(&lock, call), LockVerdict::kWaits);
}

}  // namespace
}  // namespace troupe
