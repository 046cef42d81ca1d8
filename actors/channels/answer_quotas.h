// AnswerQuotas: limits the memory that the idempotency keys and the stored answers of each
// principal (principal.h) take on one worker (docs/channels.md C7, C19).
//
// A shard must not forget a stored answer early, so it can save memory only by refusing new calls.
// The quota of each principal falls as the total use rises. So the total is bounded, and the
// principals that have taken the most are refused first.
//
// Not thread-safe. Source: Choudhury & Hahne, "Dynamic Queue Length Thresholds for Shared-Memory
// Packet Switches", 1998.
#pragma once

#include <algorithm>
#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "troupe/actors/state/memory_budget.h"

namespace troupe {

class AnswerQuotas {
 public:
  enum class Use : uint8_t { kKeys, kAnswers };
  // Each principal has one account for its keys, and one for its other stored answers.
  using Account = std::pair<Use, uint64_t>;
  // Is set in the accounts of the addresses of anonymous users, and in no others.
  static constexpr uint64_t kAnonymousBit = uint64_t{1} << 63;

  explicit AnswerQuotas(const MemoryBudget& budget) : budget_(budget) {}

  // Returns the present quota of an account. One principal alone gets AnswerQuotaBytes(), and all
  // together get half as much again. The last sixth of that total goes out in small shares, so it
  // takes a thousand principals to use it up. Addresses are cheaper than names, so half of that
  // sixth is not for anonymous users.
  size_t BytesMax(Account account) const {
    const size_t one = budget_.AnswerQuotaBytes();
    const size_t total = totals_[static_cast<size_t>(account.first)];
    if (total <= one) return one;
    const auto free_of = [total](size_t room) { return room - std::min(room, total); };
    const size_t all = one + one / 8 * ((account.second & kAnonymousBit) != 0 ? 3 : 4);
    return std::max(4 * free_of(one + one / 4), free_of(all) / 256);
  }
  bool IsUsedUp(Account account) const { return Has(account, 1); }
  // Returns true if the account has reached twice its quota. Until then, the clients that a shard
  // already knows may go on.
  bool IsOverdrawn(Account account) const { return Has(account, 2); }

  // Sets the charge for one key or client to `bytes`. The caller keeps the present charge in
  // `charged`, which this function updates.
  void Charge(Account account, size_t& charged, size_t bytes) {
    if (charged == bytes) return;
    Taken& taken = taken_[account];
    taken.bytes += bytes - std::exchange(charged, bytes);
    // A failover can bring a principal far more than its quota. Others must not pay for that.
    const size_t counted = std::min(taken.bytes, budget_.AnswerQuotaBytes() / 8 * 9);
    totals_[static_cast<size_t>(account.first)] += counted - std::exchange(taken.counted, counted);
    if (taken.bytes == 0) taken_.erase(account);
  }

 private:
  struct Taken {
    size_t bytes = 0;
    size_t counted = 0;  // The part of `bytes` that is in `totals_`.
  };

  // Returns true if the account has taken at least `quotas` times its quota.
  bool Has(Account account, size_t quotas) const {
    if (totals_[static_cast<size_t>(account.first)] < budget_.AnswerQuotaBytes()) return false;
    const auto found = taken_.find(account);
    return (found == taken_.end() ? 0 : found->second.bytes) >= quotas * BytesMax(account);
  }

  const MemoryBudget& budget_;
  absl::flat_hash_map<Account, Taken> taken_;
  size_t totals_[2] = {};  // By Use.
};

}  // namespace troupe
