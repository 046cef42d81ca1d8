#include "troupe/fetch/partner_gate.h"

#include <algorithm>
#include <utility>

namespace troupe {

struct PartnerGate::Waiter {
  explicit Waiter(Host& host) : host(host) {}

  Host& host;
  kj::Own<kj::PromiseFulfiller<void>> fulfiller;  // Only the loop of `host` touches it.
  std::optional<Queue::iterator> in_queue;        // Not set once it has its place.
};

PartnerGate::Ticket::Ticket(PartnerGate& gate, Host& host) : gate_(gate) {
  const std::lock_guard lock(gate.mutex_);
  if (gate.queue_.empty() && gate.HasRoom()) {
    ++gate.held_;
    return;
  }
  auto pair = kj::newPromiseAndFulfiller<void>();
  wait = kj::mv(pair.promise);
  waiter_ = std::make_shared<Waiter>(host);
  waiter_->fulfiller = kj::mv(pair.fulfiller);
  waiter_->in_queue = gate.queue_.insert(gate.queue_.end(), waiter_);
}

PartnerGate::Ticket::~Ticket() noexcept(false) {
  if (waiter_ != nullptr) waiter_->fulfiller = nullptr;
  const std::lock_guard lock(gate_.mutex_);
  if (waiter_ != nullptr && waiter_->in_queue) {
    gate_.queue_.erase(*waiter_->in_queue);
  } else {
    --gate_.held_;
    gate_.GivePlaces();
  }
}

void PartnerGate::SetShare(Share share) {
  const std::lock_guard lock(mutex_);
  share_ = share;
  GivePlaces();
}

absl::Time PartnerGate::TakeTime(absl::Time now) {
  if (partner_.per_second == 0) return now;
  const std::lock_guard lock(mutex_);
  const absl::Time time = std::max(now, next_time_);
  next_time_ = time + absl::Seconds(static_cast<double>(share_.nodes) / partner_.per_second);
  return time;
}

// The first nodes get the places that remain after the division.
bool PartnerGate::HasRoom() const {
  const size_t all = partner_.at_once;
  const size_t own = all / share_.nodes + (share_.rank < all % share_.nodes ? 1 : 0);
  return all == 0 || held_ == 0 || held_ < own;
}

void PartnerGate::GivePlaces() {
  for (; !queue_.empty() && HasRoom(); queue_.pop_front()) {
    ++held_;
    const std::shared_ptr<Waiter>& waiter = queue_.front();
    waiter->in_queue.reset();
    waiter->host.PostControl([waiter] {
      if (waiter->fulfiller.get() != nullptr) waiter->fulfiller->fulfill();
    });
  }
}

}  // namespace troupe
