// An order is paid, waits up to three days for approval, and is refunded if that does not come.
#include "order.troupe.h"
#include "troupe/actors/main.h"

class CustomerActor final : public Customer::Actor {
 public:
  static Task<void> Order(Workflow& flow, Wallet::Ref wallet, std::string item, uint64_t price) {
    co_await flow.Undoable(wallet.Withdraw(price), flow.Later(wallet).Deposit(price));
    const auto decision = co_await flow.Receive<Customer::Decide>(absl::Hours(72));
    if (!decision->approved) throw troupe::Error("rejected");
    flow.Step("deliver", [=](CustomerActor& self) { self.state_.bought.push_back(item); });
  }
};

class WalletActor final : public Wallet::Actor {
  Task<uint64_t> Deposit(uint64_t amount) override { co_return state_.balance += amount; }
  Task<void> Withdraw(uint64_t amount) override {
    if (amount > state_.balance) throw troupe::Error("the balance is too small");
    state_.balance -= amount;
  }
};

int main(int argc, char** argv) {
  return troupe::Main(argc, argv)
      .Host<CustomerActor>({.durable = true})
      .Host<WalletActor>({.durable = true})
      .Run();
}
