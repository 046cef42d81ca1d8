// Shares: records who holds how much of one bounded thing, such as the connections of the port, and
// chooses who loses some when the thing runs out.
//
//   Shares::Share share(connections, owner, 1, [](Shares::Cause) { /* Close the connection. */ });
//   if (connections.total() > most) connections.EvictFromLargest();
//
// An owner may use what nobody else needs, but the owner who has most is the first to lose. So no
// owner can keep out another who wants less, and nothing has to be reserved. The same idea is known
// as max-min fairness, and in routers as "longest queue drop".
//
// Pure; not thread-safe. Outlives its shares.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <tuple>

#include "absl/container/node_hash_map.h"
#include "troupe/public_port/limits/owner.h"

namespace troupe {

class Shares {
 public:
  // What an address holds counts so many times, so that anonymous clients yield to users. They do
  // not yield always, or one user could keep everybody else from logging in.
  static constexpr size_t kWeightOfAddress = 4;

  enum class Cause : uint8_t {
    kAllTaken,        // EvictFromLargest()
    kOwnerOverLimit,  // EvictFrom()
  };
  // Must free what the share stands for, now or soon. It may destroy the share.
  using Evict = std::function<void(Cause)>;

  // An amount that an owner holds while this object lives. An evicted share counts no longer.
  class Share {
   public:
    Share(Shares& shares, Owner owner, size_t amount, Evict evict = nullptr);
    ~Share() { Resize(0); }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    void Resize(size_t amount);  // A share that grows from 0 is its owner's newest.
    void GiveTo(const Owner& owner);
    const Owner& owner() const { return owner_; }

   private:
    friend class Shares;
    Shares& shares_;
    Owner owner_;
    Evict evict_;
    size_t amount_ = 0;
    uint64_t number_ = 0;  // Older shares have lower numbers.
    bool evicted_ = false;
  };

  Shares() = default;
  Shares(const Shares&) = delete;
  Shares& operator=(const Shares&) = delete;

  size_t total() const { return total_; }
  size_t HeldBy(const Owner& owner) const;
  // Returns true if another owner would still have more than `owner` after that has got `amount`.
  bool AnotherHasMore(const Owner& owner, size_t amount) const;

  // Evicts the oldest share of the owner who has most. total() must not be 0.
  void EvictFromLargest();
  // Evicts the oldest share of this owner, who must hold something.
  void EvictFrom(const Owner& owner);

 private:
  struct Account {
    size_t held = 0;
    std::map<uint64_t, Share*> shares;  // By their numbers.
  };
  // Sorts the owner with most to the front. Among equals, addresses come before users, and then
  // the one with the oldest share.
  using Rank = std::tuple<int64_t, bool, uint64_t>;
  static size_t WeightOf(const Owner& owner, size_t held);
  static Rank RankOf(const Owner& owner, const Account& account);

  void Change(Share& share, size_t amount);
  void EvictOldest(Account& account, Cause cause);

  absl::node_hash_map<std::string, Account> accounts_;  // Only those that hold something.
  std::map<Rank, Account*> ranking_;
  size_t total_ = 0;
  uint64_t last_number_ = 0;
};

}  // namespace troupe
