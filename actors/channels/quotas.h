// Quotas: how much memory the keys, and the stored answers, of each principal take on one worker.
//
// Not thread-safe. A principal is a hash of a caller's credentials. Rules: docs/channels.md C7,
// C19.
#pragma once

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/state/memory_budget.h"

namespace troupe {

class Quotas {
 public:
  enum class Use : uint8_t { kKeys, kAnswers };
  using Account = std::pair<Use, uint32_t>;

  explicit Quotas(const MemoryBudget& budget) : budget_(budget) {}

  size_t bytes_max() const { return budget_.QuotaBytes(); }
  bool IsUsedUp(Account account) const {
    const auto found = bytes_.find(account);
    return found != bytes_.end() && found->second >= bytes_max();
  }
  // Changes what one thing takes from `charged` to `bytes`.
  void Charge(Account account, size_t& charged, size_t bytes) {
    if (charged == bytes) return;
    if ((bytes_[account] += bytes - std::exchange(charged, bytes)) == 0) bytes_.erase(account);
  }

 private:
  const MemoryBudget& budget_;
  absl::flat_hash_map<Account, size_t> bytes_;
};

}  // namespace troupe
