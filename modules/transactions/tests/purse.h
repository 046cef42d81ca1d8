// PurseActor: a test actor that holds money, which transactions move between purses.
#pragma once

#include <string>

#include "purse.troupe.h"
#include "troupe/reminders/reminders.h"
#include "troupe/runtime/fail.h"
#include "troupe/transactions/transaction.h"

namespace troupe {

class PurseActor final : public Purse::Actor, public WithReminders {
  Task<int64_t> Deposit(int64_t amount) override {
    ++deposits_;
    co_return balance_ += amount;
  }
  Task<int64_t> Withdraw(int64_t amount) override {
    if (amount > balance_) co_await Fail("there is less in this purse");
    co_return balance_ -= amount;
  }
  Task<Purse::LookReply> Look() const override { co_return {balance_, deposits_, rings_}; }

  Task<uint64_t> Move(std::string from, std::string to, int64_t amount) override {
    co_await Transfer(from, to, amount);
    co_return ++moves_;
  }
  Task<void> Transfer(std::string from, std::string to, int64_t amount) {
    auto moved = Transact(context(), [&](Transaction& tx) -> Task<void> {
      co_await tx.Get<Purse>(from).Withdraw(amount);
      co_await tx.Get<Purse>(to).Deposit(amount);
    });
    co_await moved;
  }
  Task<void> Pass(std::string to, int64_t amount) override {
    balance_ -= amount;
    context().Tell<Purse>(to).Deposit(amount);
    co_return;
  }
  Task<void> Try(std::string what) override {
    ++moves_;
    if (what == "erase") context().Erase();
    if (what == "deactivate") context().Deactivate();
    if (what == "call") co_await context().Get<Purse>("other").Deposit(1);
    if (what == "transact") {
      auto nested = Transact(context(), [](Transaction&) -> Task<void> { co_return; });
      co_await nested;
    }
    if (what == "fail") co_await Fail("told to fail");
    if (what == "outlast a release") co_await context().Sleep(absl::Seconds(4));
    if (what == "ring") SetReminder(context(), "bell", {.after = absl::Milliseconds(100)});
    if (what == "silence") CancelReminder(context(), "bell");
    if (what == "wait for money" && balance_ == 0)
      co_await Fail(kj::Exception::Type::OVERLOADED, "not yet");
    if (what == "pay p1 or else p0") co_await PayEither();
  }
  Task<void> Linger() override { co_await context().Sleep(absl::Seconds(1)); }
  Task<void> PayEither() {
    auto paid = Transact(context(), [](Transaction& tx) -> Task<void> {
      co_await tx.Get<Purse>("p0").Try("wait for money");
      co_await tx.Get<Purse>("p1").Deposit(1);
    });
    const auto outcome = co_await Settled(paid);
    if (!outcome.ok()) co_await context().Get<Purse>("p0").Deposit(1);
    co_await Linger();
  }
  Task<void> Fill(uint32_t bytes) override {
    filling_.assign(bytes, 'x');
    co_return;
  }

  Task<void> OnReminder(const DueReminder&) override {
    ++rings_;
    co_return;
  }

  void Save(PurseState::Builder out) const override {
    out.setBalance(balance_);
    out.setDeposits(deposits_);
    out.setMoves(moves_);
    out.setRings(rings_);
    out.setFilling(
        kj::arrayPtr(reinterpret_cast<const kj::byte*>(filling_.data()), filling_.size()));
  }
  void Load(PurseState::Reader in) override {
    balance_ = in.getBalance();
    deposits_ = in.getDeposits();
    moves_ = in.getMoves();
    rings_ = in.getRings();
    filling_.assign(in.getFilling().size(), 'x');
  }

  int64_t balance_ = 0;
  uint64_t deposits_ = 0;
  uint64_t moves_ = 0;
  uint64_t rings_ = 0;
  std::string filling_;
};

}  // namespace troupe
