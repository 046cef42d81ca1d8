// GiroActor: a test account that pays other accounts by one-way calls. A test can make the accounts
// fail through GiroOffice.
#pragma once

#include <map>
#include <string>

#include "giro.troupe.h"
#include "troupe/runtime/fail.h"

namespace troupe {

// Tells the actors of a test how to behave. Must outlive the cluster.
struct GiroOffice {
  std::map<std::string, int> overloaded;  // How many payments an account refuses as OVERLOADED.
  std::map<std::string, int> failing;     // How many payments an account refuses as FAILED.
};

class GiroActor final : public Giro::Actor {
 public:
  explicit GiroActor(GiroOffice& office) : office_(office) {}

 private:
  Task<uint64_t> Pay(std::vector<std::string> to, uint64_t amount) override {
    for (const auto& payee : to) PayOne(payee, amount);
    co_return to.size();
  }
  Task<void> Receive(std::string from, uint64_t number, uint64_t amount) override {
    balance_ += static_cast<int64_t>(amount);
    if (number != ++payers_[from]) ++out_of_order_;
    if (office_.overloaded[Key()]-- > 0) {
      co_await Fail(kj::Exception::Type::OVERLOADED, "the counter is closed for now");
    }
    if (office_.failing[Key()]-- > 0) co_await Fail("this account is frozen");
  }
  Task<void> PayAndFail(std::string to) override {
    PayOne(to, 1);
    co_await Fail("told to fail");
  }
  Task<void> PayAndLeave(std::string to, bool erase) override {
    PayOne(to, 1);
    if (erase) {
      context().Erase();
    } else {
      context().Deactivate();
    }
    co_return;
  }
  Task<Giro::LookReply> Look() const override { co_return {balance_, paid_, out_of_order_}; }

  void PayOne(const std::string& to, uint64_t amount) {
    balance_ -= static_cast<int64_t>(amount);
    ++paid_;
    context().Tell<Giro>(to).Receive(Key(), ++payees_[to], amount);
  }
  std::string Key() { return std::string(context().key()); }

  static void Write(const std::map<std::string, uint64_t>& from,
                    capnp::List<GiroState::Numbered>::Builder out) {
    unsigned i = 0;
    for (const auto& [name, number] : from) {
      out[i].setName(name);
      out[i++].setNumber(number);
    }
  }
  void Save(GiroState::Builder out) const override {
    out.setBalance(balance_);
    out.setPaid(paid_);
    out.setOutOfOrder(out_of_order_);
    Write(payees_, out.initPayees(static_cast<unsigned>(payees_.size())));
    Write(payers_, out.initPayers(static_cast<unsigned>(payers_.size())));
  }
  void Load(GiroState::Reader in) override {
    balance_ = in.getBalance();
    paid_ = in.getPaid();
    out_of_order_ = in.getOutOfOrder();
    for (auto payee : in.getPayees()) payees_[payee.getName()] = payee.getNumber();
    for (auto payer : in.getPayers()) payers_[payer.getName()] = payer.getNumber();
  }

  GiroOffice& office_;
  int64_t balance_ = 0;
  uint64_t paid_ = 0;
  uint64_t out_of_order_ = 0;
  std::map<std::string, uint64_t> payees_;
  std::map<std::string, uint64_t> payers_;
};

}  // namespace troupe
