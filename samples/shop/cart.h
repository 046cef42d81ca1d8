// CartActor: holds products for a while. Its key is the customer's name.
#pragma once

#include <utility>

#include "config.h"
#include "shop.troupe.h"
#include "troupe/reminders/reminders.h"

class CartActor final : public Cart::Actor, public troupe::WithReminders {
  Task<std::vector<Line::Value>> Add(std::string product, uint32_t count) override {
    if (count == 0) throw Refused::Error({.reason = "nothing to add"});
    if (state_.lines.size() == 100) throw Refused::Error({.reason = "the cart is full"});
    const uint64_t cents = co_await context().Get<Product>(product).Take(count);
    state_.lines.push_back({product, count, cents});
    ++state_.version;
    SetReminder(context(), "expire", {.after = context().Use<ShopConfig>().hold_time});
    co_return state_.lines;
  }
  Task<void> OnReminder(const troupe::DueReminder&) override { return Clear(); }
  Task<void> Clear() override {
    for (const Line::Value& line : state_.lines)
      context().Tell<Product>(line.product).PutBack(line.count);
    state_.lines.clear();
    co_return;
  }
  Task<Cart::LookReply> Look() const override { co_return {state_.lines, state_.version}; }
  Task<std::vector<Line::Value>> CheckOut(uint64_t cents) override {
    uint64_t total = 0;
    for (const Line::Value& line : state_.lines) total += line.cents;
    if (cents != 0 && cents != total) throw Refused::Error({.reason = "the cart has changed"});
    CancelReminder(context(), "expire");
    co_return std::exchange(state_.lines, {});
  }
};
