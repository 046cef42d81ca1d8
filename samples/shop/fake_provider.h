// FakeProvider: the books of the tests' payment provider, which are like those of provider.py.
#pragma once

#include <map>

#include "shop.troupe.h"

class FakeProvider {
 public:
  // The test kit calls this once for each idempotency key.
  troupe::WebAnswer Perform(const troupe::WebRequest& request) {
    const auto [payment, cents] = troupe::FromJson<Payment::Value>(request.body);
    if (request.url.ends_with("/refunds")) return {charges_.erase(payment) ? 201u : 404u, {}, {}};
    if (cents > 10'000) return {402, {}, {}};
    charges_[payment] = cents;
    return {201, {}, {}};
  }
  uint64_t kept_cents() const {
    uint64_t sum = 0;
    for (const auto& [payment, cents] : charges_) sum += cents;
    return sum;
  }

 private:
  std::map<std::string, uint64_t> charges_;  // Those that were not refunded.
};
