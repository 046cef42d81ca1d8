// The node of the savings sample: hosts accounts whose state is also stored on disk.
#include "savings.troupe.h"
#include "troupe/actors/main.h"

class SavingsActor final : public Savings::Actor {
  Task<uint64_t> Deposit(uint64_t amount) override { co_return state_.balance += amount; }
  Task<uint64_t> Withdraw(uint64_t amount) override {
    if (amount > state_.balance) throw troupe::Error("the balance is too small");
    co_return state_.balance -= amount;
  }
  Task<uint64_t> Balance() const override { co_return state_.balance; }
};

int main(int argc, char** argv) {
  return troupe::Main(argc, argv).Host<SavingsActor>({.durable = true}).Run();
}
