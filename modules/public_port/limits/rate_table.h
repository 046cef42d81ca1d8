// RateTable: limits the rate of requests for each of many keys, in bounded memory.
//
// It works like a token bucket for each key, but stores only one time: the time at which the key
// will have paid for all that it was charged. A key may go on while that time is not too far ahead.
// A charge is never refused, so work whose size is known only afterwards can be charged afterwards.
//
// Pure; not thread-safe. Source: the generic cell rate algorithm (ITU-T I.371).
#pragma once

#include <cstddef>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"

namespace troupe {

struct Rate {
  // Twice as many may come at once, because real clients send in bursts.
  static Rate PerSecond(size_t count) { return {absl::Seconds(1) / count, absl::Seconds(2)}; }
  // All of them may come at once.
  static Rate Per(absl::Duration period, size_t count) { return {period / count, period}; }

  absl::Duration each;   // The time that pays for one request.
  absl::Duration burst;  // For how long a key can save up.
};

class RateTable {
 public:
  // A key is forgotten when at least this many others have come since its last request. That
  // forgives its debt, so a full table never shuts anybody out.
  static constexpr size_t kKeysMax = 50'000;

  // Returns how long `key` has to wait until it may make a request.
  absl::Duration Wait(absl::Time now, std::string_view key, Rate rate);
  void Charge(absl::Time now, std::string_view key, Rate rate, size_t requests);
  void Refund(absl::Time now, std::string_view key, Rate rate, size_t requests);
  size_t size() const { return newer_.size() + older_.size(); }

 private:
  absl::Time& PaidUntil(absl::Time now, std::string_view key);

  // By the hash of the key. A key that is used moves to `newer_`, which replaces `older_` when
  // full.
  absl::flat_hash_map<size_t, absl::Time> newer_, older_;
};

}  // namespace troupe
