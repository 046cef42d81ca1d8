// StrangerQueue: decides which work for strangers (unauthenticated peers) runs next, and when
// (strangers.h).
//
// - Work takes its processor time from one budget, and gives it back when the stranger proves
//   itself. So only wasted time is limited.
// - The two ports take turns. At each, the address that has lately cost the least comes first.
// - Of one address, the newest work comes first. In a flood, the oldest has been given up already.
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
    kBegun,  // Goes on with what has had its turn, so it comes before all addresses.
    kNew,
    kReplayed,  // Was seen before. It gets only a part of the time that nobody else wants.
  };
  struct Work {
    Port port;
    std::string address;  // A result of CountedPart().
    Rank rank = Rank::kNew;
  };
  // May be wasted at once. Covers the handshakes of thousands of peers whose answers are under way.
  static constexpr absl::Duration kBurst = absl::Seconds(2);

  // Strangers may waste the time of so many `cores`.
  explicit StrangerQueue(double cores) : cores_(cores) {}

  // Returns the number of the work, or nullopt if too much waits.
  std::optional<uint64_t> Add(Work work);
  void Remove(uint64_t number);  // Does nothing if it does not wait.
  // Removes the work that is to run now. Returns nullopt if none may.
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
    // The debt and the newest work of each address that waits. The number is negated.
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
