// ValueWrite: a value that a proposer is writing. Says when each voter gets the value, and which
// voters must accept it (docs/protocol.md P2.4).
//
// No I/O; not thread-safe. A value can change the voters of the register. A voter that has accepted
// such a value can decide nothing more without a majority of the new voters. So voters that are not
// among the new ones get the value only after a majority of the new voters has accepted it. If the
// new voters die before that, the old voters can still decide without the new ones.
#pragma once

#include "troupe/membership/register/quorum.h"
#include "troupe/membership/register/register_types.h"

namespace troupe {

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
