// Two releases of one program, for json_test.sh. The macro NEWER says which schema it has.
#include "troupe/actors/main.h"

#ifdef NEWER
#include "versions/newer/wallets.troupe.h"
#else
#include "versions/older/wallets.troupe.h"
#endif

namespace {

class WalletActor final : public Wallet::Actor {
#ifdef NEWER
  troupe::Task<Wallet::ChargeReply> Charge(int64_t cents, bool dry_run, std::string) override {
    if (!dry_run) state_.charged += cents;
    co_return {state_.charged, 7};
  }
#else
  troupe::Task<int64_t> Charge(int64_t cents) override { co_return state_.charged += cents; }
#endif
};

}  // namespace

int main(int argc, char** argv) { return troupe::Main(argc, argv).Host<WalletActor>().Run(); }
