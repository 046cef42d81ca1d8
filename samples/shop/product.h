// ProductActor: the price and the stock of one product. Its key is the product's name.
#pragma once

#include "shop.troupe.h"

class ProductActor final : public Product::Actor {
  Task<void> Offer(uint32_t cents, uint32_t count) override {
    if (cents == 0) throw troupe::Error("a product needs a price");
    state_.cents = cents;
    state_.stock += count;
    co_return;
  }
  Task<uint64_t> Take(uint32_t count) override {
    if (count > state_.stock) throw SoldOut::Error({.left = state_.stock});
    state_.stock -= count;
    co_return uint64_t{count} * state_.cents;
  }
  Task<void> PutBack(uint32_t count) override {
    state_.stock += count;
    co_return;
  }
  Task<Product::LookReply> Look() const override { co_return {state_.cents, state_.stock}; }
};
