// A later version of the savings sample. The environment variable VERSION says which.
#include <cstdlib>

#include "later.capnp.h"
#include "troupe/actors/main.h"

template <typename Interface, typename State>
class LaterActor final : public troupe::Actor<Interface, State> {
  kj::Promise<void> deposit(typename Interface::Server::DepositContext call) override {
    call.getResults().setBalance(balance_ += call.getParams().getAmount());
    return kj::READY_NOW;
  }
  void Save(typename State::Builder out) const override { out.setBalance(balance_); }
  void Load(typename State::Reader in) override { balance_ = in.getBalance(); }
  uint64_t balance_ = 0;
};

int main(int argc, char** argv) {
  troupe::Main main(argc, argv);
  const char* version = std::getenv("VERSION");
  const std::string_view which = version == nullptr ? "" : version;
  if (which == "renamed") main.Host<LaterActor<SavingsAccount, AccountState>>({.durable = true});
  if (which == "renumbered") main.Host<LaterActor<SavingsAccount, Renumbered>>({.durable = true});
  if (which == "other") main.Host<LaterActor<Deposits, AccountState>>({.durable = true});
  return main.Run();
}
