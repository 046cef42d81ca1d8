#include "troupe/public_port/limits/public_limits.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

Refusal OverLimit(PublicReason limit, size_t most, absl::Duration wait = absl::Seconds(1)) {
  using enum PublicReason;
  if (limit == kPortFull) {
    return {limit, "this server has no room for more connections",
            absl::StrCat("the setting, ulimit -n and memory allow ", most, " connections")};
  }
  const char* who = limit == kUserRate || limit == kUserConnections ? "user" : "address";
  const char* what =
      limit == kUserRate || limit == kAddressRate ? " requests per second" : " connections";
  return {.reason = limit,
          .why = absl::StrCat("this ", who, " is over its limit of ", most, what, " (setting ",
                              SettingOf(limit), ")"),
          .wait = wait};
}

}  // namespace

class PublicLimits::Counted final : public Seat {
 public:
  // `mutex` must be locked.
  Counted(std::mutex& mutex, AddressCounts& counts, const std::string& key)
      : mutex_(mutex), counts_(counts), key_(key) {
    counts_.Add(key_);
  }
  ~Counted() override {
    const std::lock_guard lock(mutex_);
    counts_.Remove(key_);
  }

 private:
  std::mutex& mutex_;
  AddressCounts& counts_;
  const std::string key_;
};

std::optional<Refusal> PublicLimits::Take(absl::Time now, std::string_view user,
                                          std::string_view address, size_t cost) {
  constexpr absl::Duration kNone = absl::ZeroDuration();
  const std::lock_guard lock(mutex_);
  if (const auto wait = user.empty() ? kNone : user_rates_.Wait(now, user); wait > kNone)
    return OverLimit(PublicReason::kUserRate, options_.user_rate, wait);
  if (const auto wait = address.empty() ? kNone : address_rates_.Wait(now, address); wait > kNone)
    return OverLimit(PublicReason::kAddressRate, options_.address_rate, wait);
  user_rates_.Charge(now, user, cost);
  address_rates_.Charge(now, address, cost);
  figures_.requests += cost > 0 ? 1 : 0;
  return std::nullopt;
}

void PublicLimits::ChargeBytes(absl::Time now, std::string_view user, std::string_view address,
                               size_t bytes) {
  const size_t cost = CostOf(bytes) - 1;
  if (cost == 0) return;
  const std::lock_guard lock(mutex_);
  user_rates_.Charge(now, user, cost);
  address_rates_.Charge(now, address, cost);
}

PublicLimits::Seated PublicLimits::Count(AddressCounts& counts, const std::string& key,
                                         PublicReason limit, size_t most) {
  if (counts.Of(key) >= most) return {.refusal = OverLimit(limit, most)};
  return {.seat = kj::heap<Counted>(mutex_, counts, key)};
}

PublicLimits::Seated PublicLimits::SeatOfUser(const std::string& user) {
  const std::lock_guard lock(mutex_);
  return Count(of_users_, user, PublicReason::kUserConnections,
               user.empty() ? SIZE_MAX : options_.user_connections);
}

kj::Own<PublicLimits::Seat> PublicLimits::SeatOfCaller(const std::string& user) {
  const std::lock_guard lock(mutex_);
  if (of_callers_.Of(user) >= options_.user_connections) return {};
  return kj::heap<Counted>(mutex_, of_callers_, user);
}

PublicLimits::Seated PublicLimits::SeatOfAddress(const std::string& address) {
  const std::lock_guard lock(mutex_);
  return Count(of_addresses_, address, PublicReason::kAddressConnections,
               address.empty() ? SIZE_MAX : options_.address_connections);
}

PublicLimits::Seated PublicLimits::SeatAtPort(const std::string& address, size_t room) {
  constexpr size_t kFew = 8;  // A browser opens six.
  Seated of_address = SeatOfAddress(address);
  if (of_address.refusal) return of_address;
  const std::lock_guard lock(mutex_);
  size_t most = std::min(room, options_.connections);
  if (!address.empty() && of_addresses_.Of(address) > kFew) most -= most / 16;
  Seated out = Count(of_port_, "", PublicReason::kPortFull, most);
  if (!out.refusal) out.seat = out.seat.attach(kj::mv(of_address.seat));
  return out;
}

PublicLimits::Figures PublicLimits::figures() const {
  const std::lock_guard lock(mutex_);
  Figures out = figures_;
  out.connections = of_port_.Of("");
  return out;
}

}  // namespace troupe
