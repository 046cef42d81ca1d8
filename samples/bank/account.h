// AccountActor: a bank account. Its transfers are completed even if nodes or the client die.
#pragma once

#include "bank.troupe.h"

class AccountActor final : public Account::Actor {
  Task<uint64_t> Deposit(uint64_t amount) override { co_return state_.balance += amount; }
  Task<uint64_t> Transfer(Account::Ref to, uint64_t amount) override {
    if (amount > state_.balance) throw Overdrawn::Error({.missing = amount - state_.balance});
    state_.balance -= amount;
    context().Tell(to).Deposit(amount);
    co_return state_.balance;
  }
  Task<uint64_t> Balance() const override { co_return state_.balance; }
};
