#include "troupe/presence/protocol/guest.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace troupe::presence {
namespace {

void SetState(Seat& seat, SeatState state, int64_t since_ms) {
  seat.state = state;
  seat.node = 0;
  seat.since_ms = since_ms;
}

// Returns the seat as away if its node has ended.
Seat AsOf(const Head& head, Seat seat) {
  const auto node = std::ranges::find(head.nodes, seat.node, &SeatNode::number);
  if (node != head.nodes.end() && node->ended_ms != kNeverMs)
    SetState(seat, SeatState::kAway, node->ended_ms);
  return seat;
}

int64_t EndOf(const Seat& seat, int64_t grace_ms) {
  if (seat.state == SeatState::kHere) return kNeverMs;
  return seat.since_ms + (seat.held() ? grace_ms : kEndedSeatKeptMs);
}

// Returns null if the session has no seat, and none can give way.
Seat* SeatFor(const Report& report, std::vector<Seat>& seats) {
  const auto own = std::ranges::find(seats, report.session, &Seat::session);
  if (own != seats.end()) return &*own;
  if (seats.size() < kSeatsMax) return &seats.emplace_back(Seat{report.session});
  Seat& least = *std::ranges::min_element(seats, {}, [](const Seat& seat) {
    return std::tuple(seat.state == SeatState::kHere, seat.held(), seat.since_ms);
  });
  if (least.state == SeatState::kHere || (least.held() && report.state != SeatState::kHere))
    return nullptr;
  return &(least = Seat{report.session});
}

}  // namespace

Guest::Taken Guest::Take(const Report& report, uint64_t node, int64_t now_ms) {
  Seat* const seat = SeatFor(report, seats);
  if (seat == nullptr) return Taken::kNoSeat;
  const std::pair version(report.connection, report.step), known(seat->connection, seat->step);
  if (version < known) return Taken::kOutdated;
  if (version == known && seat->state == SeatState::kRefused) return Taken::kRefused;
  if (report.state == SeatState::kHere) {
    SetState(*seat, SeatState::kHere, 0);
    seat->node = node;
  } else if (report.state != SeatState::kAway || !seat->held()) {
    SetState(*seat, SeatState::kGone, now_ms);
  } else if (seat->state == SeatState::kHere || report.connection > seat->connection) {
    SetState(*seat, SeatState::kAway, now_ms);
  }
  std::tie(seat->connection, seat->step) = version;
  return Taken::kYes;
}

void Guest::Refuse(std::string answer, int64_t now_ms) {
  event = 0;
  refusal = std::move(answer);
  for (Seat& seat : seats) {
    if (seat.held()) SetState(seat, SeatState::kRefused, now_ms);
  }
}

void Guest::Age(const Head& head, int64_t grace_ms, int64_t now_ms) {
  for (Seat& seat : seats) {
    seat = AsOf(head, seat);
    if (seat.held() && EndOf(seat, grace_ms) <= now_ms) SetState(seat, SeatState::kGone, now_ms);
  }
  std::erase_if(seats, [&](const Seat& seat) { return EndOf(seat, grace_ms) <= now_ms; });
  if (std::ranges::count(seats, SeatState::kRefused, &Seat::state) == 0) refusal.clear();
}

int64_t Guest::Due(const Head& head, int64_t grace_ms) const {
  int64_t due = kNeverMs;
  for (const Seat& seat : seats) due = std::min(due, EndOf(AsOf(head, seat), grace_ms));
  return due;
}

bool Guest::NeedsEvent() const {
  return event == 0 && present != std::ranges::any_of(seats, &Seat::held);
}

}  // namespace troupe::presence
