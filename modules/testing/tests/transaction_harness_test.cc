// Tests of transactions in a harness with default options, and of what the harness refuses.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kj/debug.h"
#include "purse.h"
#include "troupe/testing/harness.h"
#include "troupe/transactions/transaction.h"

namespace troupe {
namespace {

using testing::Harness;
using ::testing::HasSubstr;

TEST(TransactionHarness, RunsTransactionsWhollyOrNotAtAll) {
  Harness harness({.nodes = 3});
  harness.Host<PurseActor>();
  auto alice = harness.Get<Purse>("alice");
  auto bob = harness.Get<Purse>("bob");
  harness.Await(alice.Deposit(10));
  auto move = [&](int64_t amount) {
    return Transact(harness.client(), [amount](Transaction& tx) -> Task<void> {
      co_await tx.Get<Purse>("bob").Deposit(amount);
      co_await tx.Get<Purse>("alice").Withdraw(amount);
    });
  };
  auto moved = move(4);
  harness.Await(kj::mv(moved));
  EXPECT_THAT(harness.Fails(move(100)), HasSubstr("there is less in this purse"));
  harness.Failover(bob);
  EXPECT_EQ(harness.Await(alice.Look()).balance, 6);
  EXPECT_EQ(harness.Await(bob.Look()).balance, 4);
}

TEST(TransactionHarness, AnIdempotencyKeyIsRefusedWhereItWouldNotHold) {
  Harness harness;
  harness.Host<PurseActor>();
  auto paid = Transact(harness.client(), [](Transaction& tx) -> Task<void> {
    auto deposit = tx.Get<Purse>("bob").WithIdempotencyKey("payment")->Deposit(5);
    co_await deposit;
  });
  EXPECT_THAT(harness.Fails(kj::mv(paid)), HasSubstr("cannot have an idempotency key"));
  EXPECT_THROW((void)harness.Pool<Purse>().WithIdempotencyKey("k"), Error);
  const auto bob = harness.Get<Purse>("bob");
  EXPECT_THROW((void)bob.WithIdempotencyKey("k")->WithDeadline(absl::Seconds(1)), Error);
}

TEST(TransactionHarness, HasNoFaultsForCallsToPools) {
  Harness harness;
  harness.Host<PurseActor>();
  auto refused = kj::runCatchingExceptions([&] { harness.NextCall(harness.Pool<Purse>()); });
  EXPECT_THAT(Words(KJ_ASSERT_NONNULL(refused)),
              HasSubstr("NextCall: calls to the pool of Purse go to no particular actor"));
}

}  // namespace
}  // namespace troupe
