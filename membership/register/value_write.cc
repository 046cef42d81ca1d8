#include "troupe/membership/register/value_write.h"

#include <algorithm>
#include <utility>

#include "troupe/membership/map/membership_mutations.h"

namespace troupe {

void ValueWrite::Begin(ValuePtr base, ValuePtr value) {
  base_ = std::move(base);
  value_ = std::move(value);
  held_back_.clear();
  const std::vector<VoterId>& pending = value_->pending;
  if (pending.empty() || Mutated(kOneSetOnly)) return;
  for (const VoterId& voter : Receivers()) {
    if (!std::binary_search(pending.begin(), pending.end(), voter)) held_back_.insert(voter);
  }
}

bool ValueWrite::KeepsVoters() const {
  return base_->voters == value_->voters && base_->pending == value_->pending;
}

VoterSet ValueWrite::Receivers() const {
  VoterSet voters;
  AddVoters(*base_, voters);
  AddVoters(*value_, voters);
  return voters;
}

VoterSet ValueWrite::TakeHeldBack(const VoterSet& accepted) {
  if (held_back_.empty() || !HasMajority(value_->pending, accepted)) return {};
  return std::exchange(held_back_, {});
}

// A new value must be accepted by a quorum of the voters in the value that it was derived from. If
// the new value names other voters, a quorum of those must accept it, too.
bool ValueWrite::IsChosenBy(const VoterSet& voters) const {
  if (!HasQuorum(*base_, voters)) return false;
  return KeepsVoters() || HasQuorum(*value_, voters);
}

}  // namespace troupe
