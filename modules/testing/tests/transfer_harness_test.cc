// Tests of money transfers between actors that run in a Harness, while nodes are killed. With
// Renewal::kAfterEachTurn, the harness replaces the actor's object after each method.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "account.h"
#include "errand.troupe.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/testing/dynamic_text.h"
#include "troupe/testing/harness.h"

namespace {

using troupe::testing::Harness;
using troupe::testing::Renewal;

class TransferHarnessTest : public ::testing::TestWithParam<Renewal> {
 protected:
  Harness harness_{{.nodes = 3, .seed = 11, .renewal = GetParam()}};
};

TEST_P(TransferHarnessTest, WhatIsToldArrivesWhateverIsKilledMeanwhile) {
  harness_.Host<AccountActor>();
  auto alice = harness_.Get<Account>("alice");
  auto bob = harness_.Get<Account>("bob");
  harness_.Await(alice.Deposit(100));
  harness_.NextCall(alice, "transfer").KillsItsNode();
  harness_.Await(alice.Transfer(bob, 10));
  harness_.NextCall(bob, "deposit").KillsItsNode();
  harness_.Await(alice.Transfer(bob, 10));
  harness_.Advance(absl::Seconds(10));
  EXPECT_EQ(harness_.Await(alice.Balance()), 80u);
  EXPECT_EQ(harness_.Await(bob.Balance()), 20u);
  EXPECT_THAT(harness_.Calls(alice),
              ::testing::Contains("transfer(to = Account/bob, amount = 10)"));
  EXPECT_THAT(harness_.Fails(alice.Transfer(bob, 1000)), ::testing::HasSubstr("Overdrawn"));
}

// Tests TextOf(), which turns a saved state into text. The harness compares such texts to check
// that Load() restores everything that Save() wrote.
TEST(DynamicText, ListsAreEqualInAnyOrderIfSaidSoAndRefsAreNamed) {
  Harness harness;
  harness.Fake<Shop>("a");
  auto state = [&](std::vector<std::string> payees, troupe::testing::ListOrder order) {
    troupe::OutgoingMessage message;
    auto list = message.root().initAs<Tour>().initStops(static_cast<unsigned>(payees.size()));
    for (unsigned i = 0; i < payees.size(); ++i) {
      list[i].setTo(harness.Get<Shop>(payees[i]));
    }
    return troupe::testing::TextOf(
        message.root().asReader(), capnp::Schema::from<Tour>(),
        [](const auto& actor) { return actor.key; }, order);
  };
  using troupe::testing::ListOrder;
  EXPECT_EQ(state({"b", "a"}, ListOrder::kAsWritten),
            "(stops = [(to = b, amount = 0), (to = a, amount = 0)])");
  EXPECT_NE(state({"b", "a"}, ListOrder::kAsWritten), state({"a", "b"}, ListOrder::kAsWritten));
  EXPECT_EQ(state({"b", "a"}, ListOrder::kSorted), state({"a", "b"}, ListOrder::kSorted));
  EXPECT_NE(state({"b", "a"}, ListOrder::kSorted), state({"b", "b"}, ListOrder::kSorted));
  EXPECT_EQ(state(std::vector<std::string>(5000, "a"), ListOrder::kSorted), "(80016 bytes)");
}

INSTANTIATE_TEST_SUITE_P(Renewals, TransferHarnessTest,
                         ::testing::Values(Renewal::kAfterEachTurn, Renewal::kAsInProduction));

}  // namespace
