// State without Save() and Load(), and declared errors.
#include <gmock/gmock.h>

#include "cart.troupe.h"
#include "troupe/runtime/fail.h"
#include "troupe/sim/cluster.h"

namespace carts {
namespace {

using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

class CartActor final : public Cart::Actor {
  Task<CartState::Value> Swap(CartState::Value next) override {
    co_return std::exchange(state_, next);
  }
  Task<void> Buy(std::string item) override {
    state_.lines.push_back({item});
    if (item.empty()) co_await troupe::Fail(Closed::Error());
    throw SoldOut::Error({item, {"tea"}});
  }
  Task<std::string> BuyAt(Cart::Ref cart) override {
    try {
      co_await cart.Buy("milk");
    } catch (const SoldOut::Error& error) {
      co_return error.value().item;
    }
    co_return "";
  }
};

class CartTest : public ::testing::Test {
 protected:
  static troupe::Registry Hosted() {
    troupe::Registry registry;
    registry.Host<CartActor>();
    return registry;
  }
  ~CartTest() noexcept override {}
  void SetUp() override { ASSERT_TRUE(cluster_.AwaitStable()); }

  const troupe::Registry registry_ = Hosted();
  troupe::sim::Cluster cluster_{{}, registry_};
  troupe::Client& client_ = cluster_.AddClient("client");
  const Cart::Ref cart_ = client_.Get<Cart>("a");
};

TEST_F(CartTest, APlainStateSurvivesItsNode) {
  const CartState::Value full{.lines = {{"milk"}, {"egg", 6}},
                              .table = {{"a", ""}, {}},
                              .flags = {true, false},
                              .friends = {cart_, {}},
                              .sizes = {CartState::Size::LARGE},
                              .payment = CartState::Payment::Value_::Value({7})};
  EXPECT_EQ(cluster_.Await(cart_.Swap(full)), CartState::Value());
  cluster_.Kill(cluster_.PrimaryOf(cart_.id()));
  EXPECT_EQ(cluster_.Await(cart_.Swap({})), full);
}

TEST_F(CartTest, ADeclaredErrorArrivesAsItsClassAndUndoesTheTurn) {
  EXPECT_THAT([&] { cluster_.Await(cart_.Buy("milk")); },
              ThrowsMessage<SoldOut::Error>(R"(SoldOut(item = "milk", instead = ["tea"]))"));
  EXPECT_THROW(cluster_.Await(cart_.Buy("")), Closed::Error);
  for (int i = 0; i < 40; ++i)  // On the same shard, and on others.
    EXPECT_EQ(cluster_.Await(client_.Get<Cart>(std::to_string(i)).BuyAt(cart_)), "milk");
  EXPECT_EQ(cluster_.Await(cart_.Swap({})), CartState::Value());
}

TEST_F(CartTest, ADeclaredErrorIsSmall) {
  EXPECT_THAT([&] { cluster_.Await(cart_.Buy(std::string(5000, 'x'))); },
              ThrowsMessage<std::exception>(HasSubstr("expected no refs and at most")));
}

}  // namespace
}  // namespace carts
