// The example of docs/guide/workflows.md: a subscription orders a product of the shop each month.
#pragma once

#include "guide.troupe.h"
#include "shop.troupe.h"

class SubscriptionActor final : public Subscription::Actor {
 public:
  static Task<void> Deliver(Workflow& flow, std::string product, uint32_t month) {
    const absl::Time next = flow.Now() + absl::Hours(30 * 24);
    const std::string order = flow.id() + "-" + std::to_string(month);
    try {
      co_await flow.Get<Cart>(flow.key()).Add(product, 1);
      co_await flow.Get<Customer>(flow.key()).Order(order).Result();
      flow.Step("count", [](SubscriptionActor& self) { ++self.state_.delivered; });
    } catch (const troupe::Error& error) {
      const std::string text = error.what();
      flow.Step("note", [text](SubscriptionActor& self) { self.state_.last_error = text; });
    }
    const bool goes_on = co_await AwaitNextMonth(flow, next);
    if (!goes_on) co_return;
    co_return flow.ContinueAs().Deliver(product, month + 1);
  }

 private:
  static Task<bool> AwaitNextMonth(Workflow& flow, absl::Time next) {
    auto stopped = flow.Receive<Subscription::Stop>();
    auto hurried = flow.Receive<Subscription::DeliverNow>();
    auto due = flow.SleepUntil(next);
    const auto first = co_await flow.First(stopped, hurried, due);
    co_return first.index() != 0;
  }
};
