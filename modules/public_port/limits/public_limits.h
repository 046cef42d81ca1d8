// PublicLimits: counts the requests and connections of each user and each address, for a whole
// node.
//
// Thread-safe. An address is a result of CountedPart(). An empty user (an anonymous one, who has
// not logged in) or address (a proxy) has no limit of its own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "kj/memory.h"
#include "troupe/actors/worker/address_counts.h"
#include "troupe/public_port/limits/rate_table.h"
#include "troupe/public_port/limits/refusals.h"
#include "troupe/public_port/public_port.h"

namespace troupe {

class PublicLimits {
 public:
  // Counts a connection while it exists. Must be destroyed before the PublicLimits.
  class Seat {
   public:
    virtual ~Seat() = default;
  };
  struct Seated {
    kj::Own<Seat> seat = {};
    std::optional<Refusal> refusal = std::nullopt;  // Then there is no seat.
  };
  struct Figures {
    size_t connections = 0;
    uint64_t requests = 0;
  };

  explicit PublicLimits(const PublicLimitOptions& options)
      : options_(options), user_rates_(options.user_rate), address_rates_(options.address_rate) {}

  // So much of a subscription counts for the rate, because a client can ask for old messages again.
  static constexpr size_t kChargedPushBytes = 8 << 20;
  // Returns as how many requests a message of this size counts.
  static size_t CostOf(size_t bytes) { return 1 + bytes / (16 << 10); }
  // Counts `cost` requests, unless the user or the address has to wait. A refused request costs
  // nothing, so that one user cannot use up the rate of an address.
  std::optional<Refusal> Take(absl::Time now, std::string_view user, std::string_view address,
                              size_t cost = 1);
  // Counts the size of a body or an answer, after Take() has counted its request.
  void ChargeBytes(absl::Time now, std::string_view user, std::string_view address, size_t bytes);

  Seated SeatOfUser(const std::string& user);
  // For a connection with only calls of this user. Null if the user has too many of these.
  kj::Own<Seat> SeatOfCaller(const std::string& user);
  Seated SeatOfAddress(const std::string& address);
  // For a new connection from `address`, if the node has room for `room` connections in all. The
  // last sixteenth is for addresses that have few.
  Seated SeatAtPort(const std::string& address, size_t room);

  Figures figures() const;

 private:
  class Counted;
  Seated Count(AddressCounts& counts, const std::string& key, PublicReason limit, size_t most);

  const PublicLimitOptions options_;
  mutable std::mutex mutex_;
  RateTable user_rates_, address_rates_;
  AddressCounts of_users_, of_callers_, of_addresses_;
  AddressCounts of_port_;  // Has only the empty key.
  Figures figures_;
};

}  // namespace troupe
