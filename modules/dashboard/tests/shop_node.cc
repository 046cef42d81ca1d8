// The sample shop with a till, for the tests of the dashboard.
#include <unistd.h>

#include <string>
#include <utility>
#include <vector>

#include "cart.h"
#include "customer.h"
#include "product.h"
#include "purchase.h"
#include "till.troupe.h"
#include "troupe/actors/main.h"
#include "troupe/fetch/fetch.h"
#include "troupe/state_map/state_map.h"

class TillActor final : public Till::Actor, public troupe::WithReminders {
 public:
  static Task<void> Weigh(Workflow& flow, uint32_t parcels) {
    for (uint32_t i = 0; i < parcels; ++i) flow.Step("parcel", [i] { return i; });
    co_return;
  }

 private:
  Task<void> Open(std::string code, uint32_t receipts, std::vector<uint8_t> lanes,
                  bool express) override {
    state_ = {.code = std::move(code), .lanes = std::move(lanes), .express = express};
    for (uint32_t i = 0; i < receipts; ++i) receipts_.Put(i, "receipt " + std::to_string(i));
    SetReminder(context(), "close", {.after = absl::Hours(8)});
    co_return;
  }
  Task<void> OnReminder(const troupe::DueReminder&) override { co_return; }

  // Its effect depends on the process, so its replay in another one differs, and is paused.
  Task<void> Restock(std::string product) override {
    co_await context().Get<Product>(product).PutBack(static_cast<uint32_t>(getpid()));
    auto delivered = Fetch(context(), {.url = context().Use<ShopConfig>().payments + "/delivery"});
    co_await delivered;
    ++state_.restocked;
  }

  troupe::StateMap<uint32_t, std::string> receipts_{*this, "receipts"};
};

int main(int argc, char** argv) {
  return troupe::Main(argc, argv)
      .Host<ProductActor>()
      .ProvideFlags<ShopConfig>()
      .Host<CartActor>()
      .Host<CustomerActor>()
      .Host<PurchaseActor>()
      .Host<OrderListActor>()
      .Host<TillActor>()
      .Run();
}
