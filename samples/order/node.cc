// An order is paid at a payment provider, and waits up to three days for approval. If it is
// rejected, cancelled or not decided in time, the payment is refunded.
//
//   samples/order/provider.py 8900 &
//   troupe-order --payments http://127.0.0.1:8900 --data-dir orders &
//   troupe call Customer/ann order '{"id": "1", "item": "tea", "cents": 450}'
//   troupe call Customer/ann decide '{"id": "1", "approved": true}'
//   troupe call Customer/ann orderResult '{"id": "1"}'
#include "absl/strings/str_format.h"
#include "order.troupe.h"
#include "troupe/actors/main.h"

struct ShopConfig {
  std::string payments = "http://127.0.0.1:8900";
  absl::Duration approval_time = absl::Hours(72);

  void AddFlags(troupe::ProgramFlags& flags) {
    flags.Add("payments", payments, "The URL of the payment provider.");
    flags.Add("approval-time", approval_time, "How long an order waits for its approval.");
  }
};

class CustomerActor final : public Customer::Actor {
 public:
  static Task<std::string> Order(Workflow& flow, std::string item, uint64_t cents) {
    // A replay compares neither the host of a request nor a time limit, so these flags may change
    // while orders wait.
    const ShopConfig& config = flow.Use<ShopConfig>();

    // The order names its payment, so it can refund one whose answer has never arrived.
    const std::string payment = flow.RandomId();
    const std::string body = absl::StrFormat(R"({"payment": "%s", "cents": %d})", payment, cents);
    const troupe::WebRequest charge{.url = config.payments + "/charges", .body = body};
    const troupe::WebRequest refund{.url = config.payments + "/refunds", .body = body};
    const auto answer = co_await flow.Undoable(Fetch(flow, charge), flow.Later(refund));
    if (answer.status >= 300) throw Declined::Error({.status = answer.status});

    const auto decision = co_await flow.Receive<Customer::Decide>(config.approval_time);
    if (decision.timed_out()) throw NotApproved::Error({.reason = "not decided in time"});
    if (!decision->approved) throw NotApproved::Error({.reason = "rejected"});

    flow.Step("deliver", [item](CustomerActor& self) { self.state_.bought.push_back(item); });
    co_return payment;
  }
};

int main(int argc, char** argv) {
  return troupe::Main(argc, argv)
      .ProvideFlags<ShopConfig>()
      .Host<CustomerActor>({.durable = true})
      .Run();
}
