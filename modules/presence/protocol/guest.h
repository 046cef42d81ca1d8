// Guest: the seats of one user in one actor, and how they change (README.md). Head: what an actor
// keeps for all its guests.
//
// Pure. Times are milliseconds of the actor's own clock: see Head::ahead_ms.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "troupe/runtime/ids.h"

namespace troupe::presence {

inline constexpr size_t kUserBytesMax = 1024;
inline constexpr size_t kSeatsMax = 16;  // Each change of a guest writes all its seats.
inline constexpr size_t kRowBytesMax = 1 << 20;
inline constexpr int64_t kEndedSeatKeptMs = 60'000;  // Far longer than a report is under way.
inline constexpr int64_t kNeverMs = INT64_MAX;

enum class SeatState : uint8_t { kHere, kAway, kGone, kRefused };

struct Report {
  std::string user;
  uint64_t session = 0;
  uint64_t connection = 0, step = 0;  // The version.
  SeatState state = SeatState::kHere;
  uint64_t boot = 0, map_version = 0;  // Of the reporting node.
};

// A node with seats. One that returns after being marked down is listed again, with another number.
struct SeatNode {
  uint64_t number = 0;
  uint64_t boot = 0;
  int64_t ended_ms = kNeverMs;  // Since then, its seats count as away.
};

struct Head {
  Id128 cluster = {};   // Of the nodes.
  uint64_t nonce = 0;   // Differs from that of the actor's earlier heads.
  uint64_t serial = 0;  // Rises with each change. Numbers the events and the nodes.
  uint64_t guests = 0;
  int64_t written_ms = 0;
  int64_t ahead_ms = 0;  // Is added to the wall clock, and rises when that is set back.
  std::vector<SeatNode> nodes = {};
};

struct Seat {
  uint64_t session = 0;
  uint64_t connection = 0, step = 0;
  SeatState state = SeatState::kGone;
  uint64_t node = 0;     // A SeatNode::number if the seat is here, else 0.
  int64_t since_ms = 0;  // 0 if it is here.

  bool held() const { return state == SeatState::kHere || state == SeatState::kAway; }
  friend bool operator==(const Seat&, const Seat&) = default;
};

struct Guest {
  std::string user;
  bool present = false;
  uint64_t event = 0;  // If not 0, a turn must run that changes `present`.
  std::vector<Seat> seats = {};
  std::string refusal = {};  // The wire::SeatAnswer for refused seats.

  enum class Taken : uint8_t { kYes, kOutdated, kRefused, kNoSeat };
  Taken Take(const Report& report, uint64_t node, int64_t now_ms);
  void Refuse(std::string answer, int64_t now_ms);
  // Age() changes the seats whose time is over. Due() returns when that is needed next.
  void Age(const Head& head, int64_t grace_ms, int64_t now_ms);
  int64_t Due(const Head& head, int64_t grace_ms) const;

  bool NeedsEvent() const;
  bool empty() const { return seats.empty() && !present && event == 0; }
  friend bool operator==(const Guest&, const Guest&) = default;
};

}  // namespace troupe::presence
