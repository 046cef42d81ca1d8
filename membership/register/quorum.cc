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

}  // namespace troupe
