// RegisterProposer: changes the register's value, one proposal at a time.
//
// No I/O; not thread-safe. Start(), OnReply() and Tick() return the messages to send. Rules:
// docs/protocol.md P2.1 to P2.5. Any voter may run a proposer. Several proposers at once slow each
// other down, but do no harm.
//
// A proposal has three steps. First, the proposer asks the voters to promise its ballot (prepare).
// Second, it writes back the value that it found, unless it knows that this value is chosen. Third,
// it asks the voters to accept the changed value. After a success, the voters have already promised
// the next ballot, so the next proposal needs only the third step.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "troupe/membership/register/attempt_timer.h"
#include "troupe/membership/register/quorum.h"
#include "troupe/membership/register/register_types.h"
#include "troupe/runtime/random.h"

namespace troupe {

class RegisterProposer {
 public:
  // Computes the next value from a chosen value. Returns a value with a higher version, or the same
  // value if nothing changes: for a read, or if all commands are refused or were applied before.
  // The function must be pure, because it may run several times in one proposal. Only the result of
  // the last run counts.
  using Change = std::function<ValuePtr(const ValuePtr& chosen)>;

  struct Send {
    VoterId to;
    VoterRequest request;
  };
  struct Effects {
    std::vector<Send> send;
    // Set when the proposal ends: the value that is now chosen, or an error. DeadlineExceeded means
    // that the proposed value may still be chosen later.
    std::optional<absl::StatusOr<ValuePtr>> outcome;
  };

  // `known` is a value that is known to be chosen: the first cluster map or a newer one.
  RegisterProposer(std::string node, Id128 nonce, ValuePtr known, Random random,
                   ProposerTimings timings = {});

  // Starts a proposal. Call this only when !busy(). The proposal ends by `deadline` at the latest.
  Effects Start(absl::Time now, absl::Time deadline, Change change);
  // The caller must have checked that the reply comes from the voter `from`.
  Effects OnReply(absl::Time now, const VoterId& from, const VoterReply& reply);
  // Call this when `send` will get no answer, because its link or its voter has failed.
  void OnDropped(absl::Time now, const Send& send);
  Effects Tick(absl::Time now);  // Acts on time limits. Call at or after wake().
  absl::Time wake() const;       // When to call Tick(). InfiniteFuture when idle.
  void Cancel();                 // Forgets the proposal. The new value may still be chosen.

  // Takes over a newer chosen value that this node got from another node.
  void Learn(const ValuePtr& chosen);
  // Tells the proposer whether this node is the coordinator, as far as the node knows. After a
  // proposer has lost to another one, it waits before it tries again. The coordinator's proposer
  // waits for the shortest time, so that the proposers of other nodes do not delay it.
  void SetFirst(bool first) { timer_.SetFirst(first); }

  // Reports how long a write of another node's proposer has taken. This proposer adapts its own
  // timeouts to that time.
  void OnMeasured(absl::Time now, absl::Duration took) { timer_.OnMeasured(now, took); }
  // Makes this proposer's next ballot higher than `ballot`, which belongs to another proposer.
  void NoteBallot(const Ballot& ballot);
  const AttemptTimer& timer() const { return timer_; }

  // Returns true if this proposer is writing a value under a ballot that beats `other`.
  bool WritesAbove(const Ballot& other) const;
  bool busy() const { return phase_ != Phase::kIdle; }
  const ValuePtr& known() const { return known_; }
  bool keeps_ballot() const { return kept_.has_value(); }

 private:
  enum class Phase { kIdle, kPreparing, kWritingBack, kProposing, kBackingOff };

  void SendPrepares(absl::Time now, Effects& out);
  void SendAccepts(absl::Time now, Phase phase, ValuePtr base, ValuePtr value, Effects& out);
  void SendAccept(const VoterId& voter, Effects& out) const;
  void Propose(absl::Time now, const ValuePtr& base, Effects& out);
  void OnPrepared(absl::Time now, Effects& out);
  void OnWritten(absl::Time now, Effects& out);
  void TellChosen(Effects& out) const;
  void RepeatDropped(Effects& out);
  void OnSilence(absl::Time now);
  void BackOff(absl::Time now);
  void Finish(absl::StatusOr<ValuePtr> outcome, Effects& out);

  void On(absl::Time now, const VoterId& from, const PromisedReply& reply, Effects& out);
  void On(absl::Time now, const VoterId& from, const AcceptedReply& reply, Effects& out);
  void On(absl::Time now, const VoterId& from, const RejectedReply& reply, Effects& out);
  void On(absl::Time now, const VoterId& from, const SupersededReply& reply, Effects& out);

  Ballot NextBallot();
  void UseBallot(Ballot ballot);
  bool writes() const { return phase_ == Phase::kWritingBack || phase_ == Phase::kProposing; }
  bool CanStillSucceed() const;

  const std::string node_;
  const Id128 nonce_;
  AttemptTimer timer_;

  ValuePtr known_;              // The newest value known to be chosen.
  uint64_t round_ = 0;          // The highest round of any ballot that was used or seen.
  std::optional<Ballot> kept_;  // A ballot that a quorum has promised, for the next proposal.

  Phase phase_ = Phase::kIdle;
  Change change_;
  absl::Time deadline_;

  Ballot ballot_;               // The ballot of the present step.
  std::optional<Ballot> next_;  // The next ballot. Voters that accept the value also promise it.
  bool contested_ = false;      // True if a voter rejected ballot_. Then next_ is never used.
  VoterReplies replies_;
  VoterSet extra_;  // Voters that are not named by known_, but by a value that a voter returned.
  PromisedReply found_;  // While preparing: the reply whose value has the highest ballot.
  ValueWrite write_;
};

}  // namespace troupe
