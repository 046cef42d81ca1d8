// Players of a game trade items for gold. Nobody ever sees one half of a trade without the other.
#pragma once

#include "trade.troupe.h"
#include "troupe/transactions/transaction.h"

class PlayerActor final : public Player::Actor {
  Task<void> Give(std::string item, uint32_t count) override {
    state_.items[item] += count;
    co_return;
  }
  Task<void> Take(std::string item, uint32_t count) override {
    if (state_.items[item] < count) throw Lacks::Error({.player = context().key(), .item = item});
    if ((state_.items[item] -= count) == 0) state_.items.erase(item);
    co_return;
  }
  Task<troupe::Map<std::string, uint64_t>> Items() const override { co_return state_.items; }
};

class MarketActor final : public Market::Actor {
  Task<void> Sell(Player::Ref seller, Player::Ref buyer, std::string item, uint32_t gold) override {
    auto traded = Transact(context(), [&](troupe::Transaction& tx) -> Task<void> {
      co_await tx.Get(seller).Take(item, 1);
      co_await tx.Get(buyer).Give(item, 1);
      co_await tx.Get(buyer).Take("gold", gold);
      co_await tx.Get(seller).Give("gold", gold);
    });
    co_await traded;
    ++state_.trades;
  }
};
