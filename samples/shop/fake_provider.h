// FakeProvider: the payment provider of the tests, which does what provider.py does.
#pragma once

#include <map>

#include "troupe/fetch/web_request.h"

class FakeProvider {
 public:
  // Performs each request once for its idempotency key, and loses each first answer.
  troupe::WebAnswer Answer(const troupe::WebRequest& request) {
    const std::string key(troupe::FindHeader(request.headers, "Idempotency-Key"));
    const bool is_retry = statuses_.contains(key);
    if (!is_retry) statuses_[key] = Perform(request);
    return {.status = is_retry ? statuses_[key] : 503, .headers = {}, .body = {}};
  }
  uint64_t kept_cents() const {
    uint64_t sum = 0;
    for (const auto& [body, cents] : charges_) sum += cents;
    return sum;
  }

 private:
  unsigned Perform(const troupe::WebRequest& request) {
    if (request.url.ends_with("/refunds")) return charges_.erase(request.body) ? 201 : 404;
    const uint64_t cents = std::stoull(request.body.substr(request.body.rfind(' ')));
    if (cents > 10'000) return 402;
    charges_[request.body] = cents;
    return 201;
  }

  std::map<std::string, unsigned> statuses_;  // By idempotency key.
  std::map<std::string, uint64_t> charges_;   // Those that were not refunded, by their body.
};
