// StallActor: the actor of stall.capnp. MoveCents(): a transaction that keeps the sum of all at 0.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "stall.troupe.h"
#include "troupe/runtime/random.h"
#include "troupe/state_map/disk_map.h"
#include "troupe/transactions/transaction.h"

namespace troupe::sql_test {

inline constexpr uint64_t kStalls = 6;
inline constexpr uint32_t kReceipts = 150;  // They fill several leaves.

class StallActor final : public Stall::Actor {
  using ReceiptKey = std::pair<absl::Time, uint32_t>;
  static ReceiptKey KeyOf(uint32_t number) { return {absl::FromUnixSeconds(number), number}; }
  static Receipt::Value ReceiptOf(int64_t cents) {
    return {.cents = cents, .card = "4111-secret", .note = std::string(100, 'n')};
  }

  Task<void> Book(int64_t cents, std::string drawer, uint32_t number) override {
    state_.cents += cents;
    const int64_t in_drawer = drawers_.Get(drawer).value_or(0) + cents;
    in_drawer == 0 ? (void)drawers_.Erase(drawer) : drawers_.Put(drawer, in_drawer);
    auto reading = receipts_.Get(KeyOf(number));
    const auto old = co_await reading;
    const Receipt::Value receipt = ReceiptOf(cents + (old ? old->cents : 0));
    auto writing = receipts_.Put(KeyOf(number), receipt);
    co_await writing;
  }
  Task<void> Stock(uint32_t receipts) override {
    const Receipt::Value receipt = ReceiptOf(0);
    for (uint32_t number = 0; number < receipts; ++number) {
      auto writing = receipts_.Put(KeyOf(number), receipt);
      co_await writing;
    }
  }
  Task<void> Decorate(Stall::Ref partner) override {
    state_.key = std::string("=\"a\"\0b", 6);
    state_.pin = "1234-secret";
    state_.serial = UINT64_MAX;
    state_.debt = INT64_MIN + 1;
    state_.share = 0.1 + 0.2;
    state_.open = true;
    state_.since = absl::FromUnixMillis(86'400'500);
    state_.pause = absl::Milliseconds(1500);
    state_.last = {.cents = 5, .card = "4111-secret", .note = "tea"};
    state_.partner = partner;
    state_.order = {1, 2};
    state_.tags = {std::string("\0\t\\u0000", 8)};
    co_return;
  }
  Task<void> Shelve(bool up, uint32_t items) override {
    (up ? lower_ : upper_).Clear();
    for (uint32_t item = 0; item < items; ++item)
      (up ? upper_ : lower_).Put(item, std::string(100, 'i'));
    co_return;
  }

  StateMap<std::string, int64_t> drawers_{*this, "drawers"};
  DiskMap<ReceiptKey, Receipt::Value> receipts_{*this, "old receipts"};
  StateMap<uint32_t, std::string> lower_{*this, "lower"}, upper_{*this, "upper"};
};

inline Task<void> MoveCents(Transaction& tx, uint64_t seed) {
  Random random(seed);
  const auto cents = static_cast<int64_t>(1 + random.Below(3));
  for (const int64_t change : {-2 * cents, cents, cents}) {
    const Stall::Ref stall = tx.Get<Stall>(std::to_string(random.Below(kStalls)));
    auto booking = stall.Book(change, std::to_string(random.Below(4)),
                              static_cast<uint32_t>(random.Below(2 * uint64_t{kReceipts})));
    co_await booking;
  }
}

}  // namespace troupe::sql_test
