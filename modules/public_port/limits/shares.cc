#include "troupe/public_port/limits/shares.h"

#include <utility>

namespace troupe {

Shares::Share::Share(Shares& shares, Owner owner, size_t amount, Evict evict)
    : shares_(shares), owner_(std::move(owner)), evict_(std::move(evict)) {
  Resize(amount);
}

void Shares::Share::Resize(size_t amount) {
  if (amount != amount_ && !evicted_) shares_.Change(*this, amount);
}

void Shares::Share::GiveTo(const Owner& owner) {
  const size_t amount = amount_;
  Resize(0);
  owner_ = owner;
  Resize(amount);
}

size_t Shares::WeightOf(const Owner& owner, size_t held) {
  return owner.is_user() ? held : held * kWeightOfAddress;
}

Shares::Rank Shares::RankOf(const Owner& owner, const Account& account) {
  return {-static_cast<int64_t>(WeightOf(owner, account.held)), owner.is_user(),
          account.shares.begin()->first};
}

void Shares::Change(Share& share, size_t amount) {
  const Owner& owner = share.owner_;
  const auto found = accounts_.try_emplace(owner.text()).first;
  Account& account = found->second;
  if (account.held > 0) ranking_.erase(RankOf(owner, account));

  if (share.amount_ == 0) {
    share.number_ = ++last_number_;
    account.shares.emplace_hint(account.shares.end(), share.number_, &share);
  }
  if (amount == 0) account.shares.erase(share.number_);
  account.held += amount - share.amount_;
  total_ += amount - share.amount_;
  share.amount_ = amount;

  if (account.held > 0) {
    ranking_.emplace(RankOf(owner, account), &account);
  } else {
    accounts_.erase(found);
  }
}

size_t Shares::HeldBy(const Owner& owner) const {
  const auto found = accounts_.find(owner.text());
  return found == accounts_.end() ? 0 : found->second.held;
}

bool Shares::AnotherHasMore(const Owner& owner, size_t amount) const {
  if (ranking_.empty()) return false;
  const auto largest = static_cast<size_t>(-std::get<0>(ranking_.begin()->first));
  return largest > WeightOf(owner, HeldBy(owner) + amount);
}

void Shares::EvictFromLargest() { EvictOldest(*ranking_.begin()->second, Cause::kAllTaken); }

void Shares::EvictFrom(const Owner& owner) {
  EvictOldest(accounts_.at(owner.text()), Cause::kOwnerOverLimit);
}

void Shares::EvictOldest(Account& account, Cause cause) {
  Share& share = *account.shares.begin()->second;
  share.Resize(0);
  share.evicted_ = true;
  // The function may destroy the share, so it must not run as a member of it.
  if (const Evict evict = std::exchange(share.evict_, nullptr)) evict(cause);
}

}  // namespace troupe
