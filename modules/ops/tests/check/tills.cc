// Several builds of one program, for waiting_methods_test.sh. The macro RENAMED says which schema
// it has, and the environment variable BUILD what it charges. The key of a buyer says how it pays.
#include <cstdlib>

#include "troupe/actors/main.h"
#include "troupe/fetch/fetch.h"
#include "troupe/reminders/reminders.h"
#include "troupe/state_map/state_map.h"
#include "troupe/transactions/transaction.h"

#ifdef RENAMED
#include "renamed/tills.troupe.h"
#define BUY Purchase
#define ORDER Book
#else
#include "first/tills.troupe.h"
#define BUY Buy
#define ORDER Order
#endif

namespace {

using troupe::Task;

std::string FromEnvironment(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

class BuyerActor final : public Buyer::Actor, public troupe::WithReminders {
 public:
  static Task<uint32_t> ORDER(Workflow& flow) {
    const auto [cents] = flow.Step("quote", [] { return Quote::Value{900}; });
    const uint32_t quoted = cents;
    co_await flow.Receive<Buyer::Approve>();
    co_return quoted;
  }

 private:
  Task<void> OnActivate() override {
    price_ = build_ == "dearer" ? 32 : 30;
    co_return;
  }
  Task<void> Plan() override {
    if (context().key() == "told") context().Tell(Self()).BUY();
    if (context().key() == "reminded") SetReminder(context(), "buy", {.after = absl::Seconds(0)});
    co_return;
  }
  Task<void> OnReminder(const troupe::DueReminder&) override { return BUY(); }
  Task<void> BUY() override {
    auto till = context().Get<Till>("main");
    if (build_ == "curious") co_await context().Get<Till>("other").Price();
    if (build_ == "slower") co_await context().Sleep(absl::Hours(1));
    if (build_ != "free") co_await Pay(till);
    if (build_ == "longer") co_await till.Charge(1);
    co_await context().Sleep(absl::Minutes(4));
  }

  Task<void> Pay(Till::Ref till) {
    if (context().key() == "transacts") {
      auto paying = Transact(context(), [this](troupe::Transaction& tx) -> Task<void> {
        co_await tx.Get<Till>("main").Charge(price_);
      });
      co_return co_await paying;
    }
    if (context().key() == "fetches") {
      troupe::WebRequest request{.url = FromEnvironment("TILL")};
      request.body = "{\"note\": \"" + std::to_string(price_) + "\"}";
      request.headers.emplace_back("Content-Type", "application/json");
      co_await Fetch(context(), request);
      co_return;
    }
    // A replay must see all these values again.
    const uint32_t listed = co_await till.Price();
    auto offloaded = context().Offload([] { return std::to_string(std::rand()); });
    std::string note = co_await offloaded;
    note += absl::FormatTime(context().Now()) + std::to_string(context().Random());
    notes_.Put(notes_.size(), note);
    context().Tell(till).Charge(0);
    co_await till.Charge(price_ + listed, note);
  }

  const std::string build_ = FromEnvironment("BUILD");
  uint32_t price_ = 0;
  troupe::StateMap<uint64_t, std::string> notes_{*this, "notes"};
};

class TillActor final : public Till::Actor {
  Task<void> Charge(uint32_t, std::string) override {
    auto& [count] = state_;
    ++count;
    co_return;
  }
  Task<uint32_t> Price() const override {
    const auto& [count] = state_;
    co_return count;
  }
};

}  // namespace

int main(int argc, char** argv) {
  return troupe::Main(argc, argv).Host<BuyerActor>().Host<TillActor>().Run();
}
