// An order is paid, waits up to three days for approval, and is refunded if that does not come.
#include "order.troupe.h"
#include "troupe/actors/main.h"
#include "troupe/workflows/workflow.h"

class CustomerActor final : public troupe::WithWorkflows<Customer, CustomerActor> {
 public:
  static Task<void> Order(Workflow& flow, Wallet::Ref wallet, std::string item, uint64_t price) {
    co_await wallet.Withdraw(price);
    flow.OnFailure(wallet).Deposit(price);
    const auto approved = co_await flow.Receive<bool>("decision", absl::Hours(72));
    if (approved != true) throw std::runtime_error(approved ? "rejected" : "not decided in time");
    flow.Step("deliver", [=](CustomerActor& self) { self.state_.bought.push_back(item); });
  }
  Task<void> Decide(std::string id, bool approved) override {
    Signal(id, "decision", approved);
    co_return;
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
  return troupe::Main(argc, argv).Host<CustomerActor>().Host<WalletActor>().Run();
}
