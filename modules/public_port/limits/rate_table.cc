#include "troupe/public_port/limits/rate_table.h"

#include <algorithm>
#include <utility>

#include "absl/hash/hash.h"

namespace troupe {

absl::Time& RateTable::PaidUntil(absl::Time now, std::string_view key) {
  if (newer_.size() >= kKeysMax) older_ = std::exchange(newer_, {});
  const auto [entry, added] = newer_.try_emplace(absl::HashOf(key), now);
  if (added && older_.contains(entry->first)) entry->second = older_.at(entry->first);
  return entry->second = std::max(entry->second, now);
}

absl::Duration RateTable::Wait(absl::Time now, std::string_view key, Rate rate) {
  return std::max(PaidUntil(now, key) + rate.each - rate.burst - now, absl::ZeroDuration());
}

void RateTable::Charge(absl::Time now, std::string_view key, Rate rate, size_t requests) {
  PaidUntil(now, key) += rate.each * requests;
}

void RateTable::Refund(absl::Time now, std::string_view key, Rate rate, size_t requests) {
  PaidUntil(now, key) -= rate.each * requests;
}

}  // namespace troupe
