#include "troupe/membership/register/quorum.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "troupe/membership/map/membership_mutations.h"

namespace troupe {

bool HasMajority(const std::vector<VoterId>& of, const VoterSet& voters) {
  auto there = std::count_if(of.begin(), of.end(),
                             [&](const VoterId& voter) { return voters.contains(voter); });
  return 2 * static_cast<size_t>(there) > of.size();
}

bool HasQuorum(const RegisterValue& value, const VoterSet& voters) {
  if (!HasMajority(value.voters, voters)) return false;
  if (value.pending.empty() || Mutated(kOneSetOnly)) return true;
  return HasMajority(value.pending, voters);
}

void AddVoters(const RegisterValue& value, VoterSet& voters) {
  voters.insert(value.voters.begin(), value.voters.end());
  voters.insert(value.pending.begin(), value.pending.end());
}

void VoterReplies::Ask(VoterSet voters) {
  *this = {};
  asked_ = std::move(voters);
}

std::map<VoterId, VoterRequest> VoterReplies::TakeDropped() {
  for (const auto& [voter, request] : dropped_) repeated_.insert(voter);
  return std::exchange(dropped_, {});
}

VoterSet VoterReplies::NotRefused() const {
  VoterSet rest;
  std::set_difference(asked_.begin(), asked_.end(), refused_.begin(), refused_.end(),
                      std::inserter(rest, rest.end()));
  return rest;
}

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
