#include "troupe/runtime/tls/stranger_queue.h"

#include <algorithm>
#include <cmath>

namespace troupe {
namespace {

// The limit for each port. All users of a dead node may connect at once.
constexpr size_t kLineMax = 1 << 16;
constexpr size_t kOfAddressMax = 1 << 14;  // Many of them may come through one proxy.
constexpr size_t kReplayedMax = 8;  // Scanners repeat their hellos, but only a few at a time.
constexpr int kReplayedPrice = 8;
// An address keeps this part of refunded time as debt, because anybody can finish a handshake at
// the public port.
constexpr int kDebtKeptOneIn = 8;
constexpr absl::Duration kDebtHalfLife = absl::Seconds(2);
constexpr absl::Duration kDebtForgotten = absl::Microseconds(10);

}  // namespace

template <typename Change>
void StrangerQueue::Update(Line& line, std::string address, Change change) {
  Address& known = line.addresses[address];
  const auto place = [&known] {
    return std::pair(known.debt, -static_cast<int64_t>(*known.waiting.rbegin()));
  };
  if (!known.waiting.empty()) line.order.erase(place());
  change(known);
  if (!known.waiting.empty()) {
    line.order.insert(place());
  } else if (known.debt < kDebtForgotten) {
    line.addresses.erase(address);
  }
}

std::optional<uint64_t> StrangerQueue::Add(Work work) {
  Line& line = LineOf(work);
  const auto known = line.addresses.find(work.address);
  if (line.size >= kLineMax ||
      (known != line.addresses.end() && known->second.waiting.size() >= kOfAddressMax) ||
      (work.rank == Rank::kReplayed && line.replayed.size() >= kReplayedMax)) {
    return std::nullopt;
  }
  const uint64_t number = ++last_number_;
  if (work.rank == Rank::kNew) {
    Update(line, work.address, [number](Address& address) { address.waiting.insert(number); });
  } else {
    (work.rank == Rank::kBegun ? line.begun : line.replayed).insert(number);
  }
  ++line.size;
  waiting_.emplace(number, std::move(work));
  return number;
}

void StrangerQueue::Remove(uint64_t number) {
  const auto entry = waiting_.extract(number);
  if (entry.empty()) return;
  Line& line = LineOf(entry.mapped());
  --line.size;
  if (line.begun.erase(number) + line.replayed.erase(number) > 0) return;
  Update(line, entry.mapped().address,
         [number](Address& address) { address.waiting.erase(number); });
}

std::optional<uint64_t> StrangerQueue::Take(absl::Time now) {
  Advance(now);
  const auto number = Choose();
  if (number) Remove(*number);
  return number;
}

std::optional<uint64_t> StrangerQueue::Choose() {
  if (budget_ <= absl::ZeroDuration()) return std::nullopt;
  for (size_t i = 0; i < lines_.size(); ++i) {
    const Line& line = lines_[turn_++ % lines_.size()];
    if (!line.begun.empty()) return *line.begun.begin();
    if (!line.order.empty()) return -line.order.begin()->second;
  }
  if (budget_ < kBurst * 0.9) return std::nullopt;
  for (const Line& line : lines_) {
    if (!line.replayed.empty()) return *line.replayed.begin();
  }
  return std::nullopt;
}

void StrangerQueue::Advance(absl::Time now) {
  budget_ = std::min(kBurst, budget_ + (now - std::exchange(filled_at_, now)) * cores_);
  if (now < forgiven_at_ + kDebtHalfLife) return;
  const double kept =
      std::exp2(-absl::FDivDuration(now - std::exchange(forgiven_at_, now), kDebtHalfLife));
  for (Line& line : lines_) {
    for (auto it = line.addresses.begin(); it != line.addresses.end();) {
      Update(line, it++->first, [kept](Address& address) { address.debt *= kept; });
    }
  }
}

void StrangerQueue::Charge(const Work& work, absl::Duration time) {
  budget_ -= work.rank == Rank::kReplayed ? time * kReplayedPrice : time;
  Update(LineOf(work), work.address, [time](Address& address) { address.debt += time; });
}

void StrangerQueue::Refund(const Work& work, absl::Duration time) {
  budget_ = std::min(kBurst, budget_ + time);
  Update(LineOf(work), work.address, [time](Address& address) {
    address.debt -= std::min(address.debt, time - time / kDebtKeptOneIn);
  });
}

}  // namespace troupe
