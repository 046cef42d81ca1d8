// The node of the benchmarks `state` and `instructions`: hosts the actors of order.capnp.
#include "order.troupe.h"
#include "troupe/actors/main.h"
#include "troupe/reminders/reminders.h"
#include "troupe/runtime/random.h"
#include "troupe/workflows/workflow.h"

namespace {

constexpr unsigned kItemBytes = 232;  // So a state has 272 bytes.

class OrderActor final : public Order::Actor {
  Task<void> Place(uint64_t number) override {
    number_ = number;
    if (number % 10 == 0) SetReminder(context(), "give up", {.after = absl::Hours(30 * 24)});
    co_return;
  }
  Task<uint64_t> Amend() override {
    ++amended_;
    co_return number_;
  }
  void Save(OrderState::Builder out) const override {
    out.setNumber(number_);
    out.setAmended(amended_);
    troupe::Random random(number_);  // The disk cannot compress these.
    for (auto& byte : out.initItems(kItemBytes)) byte = static_cast<kj::byte>(random.Next());
  }
  void Load(OrderState::Reader in) override {
    number_ = in.getNumber();
    amended_ = in.getAmended();
  }
  uint64_t number_ = 0, amended_ = 0;
};

class ShopActor final : public Shop::Actor {
 public:
  static Task<void> Sell(Workflow& flow) {
    co_return flow.Step("sell", [](ShopActor& shop) { ++shop.state_.sold; });
  }
  Task<uint64_t> Sold() const override { co_return state_.sold; }
};

}  // namespace

int main(int argc, char** argv) {
  troupe::Main main(argc, argv);
  return main.Host<OrderActor>({.durable = true}).Host<ShopActor>({.durable = true}).Run();
}
