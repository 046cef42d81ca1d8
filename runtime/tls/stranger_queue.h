// StrangerQueue: decides which work for strangers (unauthenticated peers) runs next, and when
// (strangers.h).
//
// - All work is charged to one budget of processor time, and refunded if the peer authenticates. So
// only wasted time is limited.
// - The cluster's port and the public port take turns. At each, the address with the least debt
// comes first. The debt of an address is the time that it has lately cost.
// - The newest work of an address comes first, because in a flood the oldest peers have given up.
//
// Reads no clock. Not thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/time/time.h"

namespace troupe {

class StrangerQueue {
 public:
  enum class Port : uint8_t { kCluster, kPublic };
  enum class Rank : uint8_t {
    kBegun,  // A later step of a handshake that has begun. It comes before all new work.
    kNew,
    kReplayed,  // A hello that was seen before. It runs only if nothing else waits, and costs more.
  };
  struct Work {
    Port port;
    std::string address;  // A result of CountedPart().
    Rank rank = Rank::kNew;
  };
  // The size of the budget when it is full. It covers the handshakes of thousands of peers that
  // have not had the time to authenticate yet.
  static constexpr absl::Duration kBurst = absl::Seconds(2);

  // The budget refills by `cores` seconds of processor time each second.
  explicit StrangerQueue(double cores) : cores_(cores) {}

  // Returns the number of the work, or nullopt if too much waits.
  std::optional<uint64_t> Add(Work work);
  void Remove(uint64_t number);  // Does nothing if that work no longer waits.
  // Removes the work that is to run now, and returns its number. Returns nullopt if nothing waits,
  // or if the budget does not allow it.
  std::optional<uint64_t> Take(absl::Time now);
  bool empty() const { return waiting_.empty(); }

  void Charge(const Work& work, absl::Duration time);
  void Refund(const Work& work, absl::Duration time);

 private:
  struct Address {
    absl::Duration debt;
    std::set<uint64_t> waiting;
  };
  struct Line {
    size_t size = 0;
    std::set<uint64_t> begun, replayed;
    std::map<std::string, Address> addresses;
    // For each address with waiting work, its debt and the number of its newest work. The number is
    // negated, so that the first entry is the next to run.
    std::set<std::pair<absl::Duration, int64_t>> order;
  };

  Line& LineOf(const Work& work) { return lines_[static_cast<size_t>(work.port)]; }
  template <typename Change>
  static void Update(Line& line, std::string address, Change change);
  void Advance(absl::Time now);
  std::optional<uint64_t> Choose();

  const double cores_;
  absl::Duration budget_ = kBurst;
  absl::Time filled_at_ = absl::InfinitePast();
  absl::Time forgiven_at_ = absl::InfinitePast();
  uint64_t last_number_ = 0;
  std::map<uint64_t, Work> waiting_;
  std::array<Line, 2> lines_;
  size_t turn_ = 0;
};

}  // namespace troupe
