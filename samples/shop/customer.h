// CustomerActor: runs a customer's orders. Its key is the customer's name.
#pragma once

#include "config.h"
#include "shop.troupe.h"

class CustomerActor final : public Customer::Actor {
 public:
  static Task<uint64_t> Order(Workflow& flow, uint64_t seen) {
    const ShopConfig& config = flow.Use<ShopConfig>();

    // Take the products out of the cart. If the order fails, they go back on the shelf.
    const std::vector<Line::Value> lines = co_await flow.Get<Cart>(flow.key()).CheckOut(seen);
    if (lines.empty()) throw Refused::Error({.reason = "the cart is empty"});
    uint64_t cents = 0;
    for (const Line::Value& line : lines) {
      flow.OnFailure(flow.Later(flow.Get<Product>(line.product)).PutBack(line.count));
      cents += line.cents;
    }

    // Enter the order into the customer's list.
    const std::string payment = flow.RandomId();
    const Purchase::Ref purchase = flow.Get<Purchase>(payment);
    co_await flow.Undoable(purchase.Open(flow.key(), flow.id(), cents),
                           flow.Later(purchase).Close());

    // Charge the customer. If the order fails, the payment is refunded.
    const std::string body = troupe::ToJson(Payment::Value{.payment = payment, .cents = cents});
    const troupe::WebRequest charge{.url = config.payments + "/charges", .body = body};
    const troupe::WebRequest refund{.url = config.payments + "/refunds", .body = body};
    const auto answer = co_await flow.Undoable(Fetch(flow, charge), flow.Later(refund));
    if (answer.status == 402) {
      co_await purchase.Mark(Stage::DECLINED);
      throw Refused::Error({.reason = "the card was declined"});
    }
    if (answer.status >= 300) throw Refused::Error({.reason = "the shop cannot take payments"});
    flow.OnFailure(flow.Later(purchase).Mark(Stage::REFUNDING));
    co_await purchase.Mark(Stage::PAID);

    // Wait for the warehouse.
    const auto shipped = co_await flow.Receive<Customer::Shipped>(config.shipping_time);
    if (shipped.timed_out()) throw Refused::Error({.reason = "not shipped in time"});
    flow.Step("record", [cents, payment, parcel = shipped->parcel](CustomerActor& self) {
      self.state_.spent += cents;
      self.state_.parcels.push_back(parcel);
      self.context().Tell<Purchase>(payment).Mark(Stage::SHIPPED);
    });
    co_return cents;
  }
};
