// Quorums: which voters a proposer must ask, and whether enough of them have answered.
//
// No I/O; not thread-safe. Each value of the register names its voters. A quorum is a majority of
// these voters. While the voters are being changed, a quorum also needs a majority of the new
// voters (docs/protocol.md P2.4).
#pragma once

#include <map>
#include <set>
#include <vector>

#include "troupe/membership/register/register_types.h"

namespace troupe {

using VoterSet = std::set<VoterId>;

bool HasMajority(const std::vector<VoterId>& of, const VoterSet& voters);
// Returns true if `voters` contains a quorum of the voters that `value` names.
bool HasQuorum(const RegisterValue& value, const VoterSet& voters);
// Adds all voters that `value` names to `voters`, including the new ones if the voters are being
// changed.
void AddVoters(const RegisterValue& value, VoterSet& voters);

// The voters that a proposer has asked in one step of a proposal, and their answers.
class VoterReplies {
 public:
  // Begins a step in which the proposer asks `voters`. Forgets the answers of earlier steps.
  void Ask(VoterSet voters);
  void Agree(const VoterId& voter) { agreed_.insert(voter); }
  void Refuse(const VoterId& voter) { refused_.insert(voter); }
  void Drop(const VoterId& voter, const VoterRequest& request) { dropped_[voter] = request; }
  // Returns the requests that were dropped. Their voters then count as repeated().
  std::map<VoterId, VoterRequest> TakeDropped();

  const VoterSet& asked() const { return asked_; }
  const VoterSet& agreed() const { return agreed_; }
  const VoterSet& repeated() const { return repeated_; }
  // Returns the voters that were asked and have not refused: they have agreed, or still may.
  VoterSet NotRefused() const;

 private:
  VoterSet asked_;
  VoterSet agreed_;
  VoterSet refused_;
  std::map<VoterId, VoterRequest> dropped_;
  VoterSet repeated_;
};

// A value that a proposer is writing. Says when each voter gets the value, and which voters must
// accept it (P2.4).
//
// A value can change the voters of the register. A voter that has accepted such a value can decide
// nothing more without a majority of the new voters. So voters that are not among the new ones get
// the value only after a majority of the new voters has accepted it. If the new voters die before
// that, the old voters can still decide without the new ones.
class ValueWrite {
 public:
  // `base` is the value that `value` was derived from. When a proposer writes an old value again
  // unchanged, both are the same.
  void Begin(ValuePtr base, ValuePtr value);
  const ValuePtr& value() const { return value_; }
  bool KeepsVoters() const;
  VoterSet Receivers() const;  // All voters that must get the value, at once or later.

  // Returns true if the voter may get the value only after a majority of the new voters has
  // accepted the value.
  bool HoldsBack(const VoterId& voter) const { return held_back_.contains(voter); }
  // If `accepted` contains a majority of the new voters, returns the voters that had to wait for
  // this majority. Returns each of them only once.
  VoterSet TakeHeldBack(const VoterSet& accepted);

  // Returns true if the value is chosen once these voters have accepted it.
  bool IsChosenBy(const VoterSet& voters) const;

 private:
  ValuePtr base_;
  ValuePtr value_;
  VoterSet held_back_;
};

}  // namespace troupe
