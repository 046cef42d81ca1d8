// RateTable: limits the rate of requests for each of many keys, in bounded memory.
//
// Pure; not thread-safe. Source: the generic cell rate algorithm (ITU-T I.371).
#pragma once

#include <cstddef>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"

namespace troupe {

class RateTable {
 public:
  static constexpr absl::Duration kBurst = absl::Seconds(2);  // A key may save up for this long.
  // A key is forgotten when at least this many others have come since its last request.
  static constexpr size_t kKeysMax = 50'000;

  explicit RateTable(size_t per_second) : each_(absl::Seconds(1) / per_second) {}

  // Returns how long `key` has to wait until it may make a request.
  absl::Duration Wait(absl::Time now, std::string_view key);
  void Charge(absl::Time now, std::string_view key, size_t requests);
  size_t size() const { return newer_.size() + older_.size(); }

 private:
  absl::Time& PaidUntil(absl::Time now, std::string_view key);

  const absl::Duration each_;
  absl::flat_hash_map<size_t, absl::Time> newer_, older_;  // By the hash of the key.
};

}  // namespace troupe
