// Error: one class with one message, whoever throws it and whoever catches it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <stdexcept>
#include <string>

#include "error_class.troupe.h"
#include "troupe/testing/harness.h"

namespace error_class {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StrEq;
using ::testing::ThrowsMessage;

class ShopActor final : public Shop::Actor {
  Task<void> Buy() override {
    const std::string& how = context().key();
    if (how == "standard") throw std::runtime_error("sold out");
    if (how == "declared") throw Closed::Error({.until = 9});
    if (how == "busy") throw troupe::Error(troupe::ErrorKind::kOverloaded, "sold out");
    if (how == "offloaded")
      co_await context().Offload([] { throw std::runtime_error("sold out"); });
    if (how == "late") co_await context().Sleep(absl::Milliseconds(5));
    throw troupe::Error("sold out");
  }
};

class CustomerActor final : public Customer::Actor {
  Task<std::string> Complain(std::string shop) override {
    try {
      co_await context().Get<Shop>(shop).Buy();
    } catch (const troupe::Error& error) {
      co_return error.what();
    }
    co_return "";
  }
  Task<void> Order(std::string shop) override { co_await context().Get<Shop>(shop).Buy(); }
  Task<void> OrderKnowingly(std::string shop) override { return Order(shop); }
  Task<std::string> Misuse(std::string how) override {
    try {
      if (how == "troupe") context().Use<int>();
      if (how == "capnp") capnp::Schema::from<Closed>().getFieldByName("nothing");
    } catch (const troupe::Error& error) {
      co_return error.what();
    }
    co_return "";
  }
};

class ErrorClassTest : public ::testing::Test {
 protected:
  ErrorClassTest() {
    harness_.Host<ShopActor>();
    harness_.Host<CustomerActor>();
  }
  Customer::Ref Ann() { return harness_.Get<Customer>("ann"); }

  troupe::testing::Harness harness_{{.nodes = 3}};
};

TEST_F(ErrorClassTest, AMethodAndATestCatchTheSameClassWithTheBareMessage) {
  for (const char* shop : {"plain", "standard", "offloaded", "late", "busy"}) {
    EXPECT_EQ(harness_.Await(Ann().Complain(shop)), "sold out") << shop;
    EXPECT_THAT([&] { harness_.Await(harness_.Get<Shop>(shop).Buy()); },
                ThrowsMessage<troupe::Error>(StrEq("sold out")));
  }
  EXPECT_EQ(harness_.Await(Ann().Complain("declared")), "Closed(until = 9)");
}

TEST_F(ErrorClassTest, AnErrorKeepsItsKindAndSaysWhoseItIs) {
  const auto busy = harness_.ErrorOf(harness_.Get<Shop>("busy").Buy());
  EXPECT_EQ(busy->kind(), troupe::ErrorKind::kOverloaded);
  EXPECT_TRUE(busy->from_callee());
  EXPECT_EQ(busy->code(), troupe::ErrorCode::kNone);
  EXPECT_FALSE(harness_.ErrorOf(Shop::Ref().Buy())->from_callee());
}

TEST_F(ErrorClassTest, WhatTroupeAndCapnProtoThrowAtAMethodIsAnErrorToo) {
  EXPECT_THAT(harness_.Await(Ann().Misuse("troupe")), HasSubstr("Provide"));
  const std::string reason = harness_.Await(Ann().Misuse("capnp"));
  EXPECT_NE(reason, "");
  EXPECT_THAT(reason, Not(HasSubstr("stack:")));
}

TEST_F(ErrorClassTest, AnErrorThatTheMethodDoesNotDeclareIsAnOrdinaryOne) {
  EXPECT_THROW(harness_.Await(Ann().OrderKnowingly("declared")), Closed::Error);
  const auto passed = harness_.ErrorOf(Ann().Order("declared"));
  EXPECT_STREQ(passed->what(), "Closed(until = 9)");
  EXPECT_FALSE(Closed::Error::In(*passed));
}

}  // namespace
}  // namespace error_class
