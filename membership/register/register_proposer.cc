#include "troupe/membership/register/register_proposer.h"

#include <algorithm>
#include <utility>

#include "troupe/membership/map/limits.h"
#include "troupe/membership/register/register_acceptor.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

// After this many lost duels, the jumps of the round grow no further.
constexpr int kLeapsMax = 16;

}  // namespace

RegisterProposer::RegisterProposer(std::string node, Id128 nonce, ValuePtr known, Random random,
                                   ProposerTimings timings)
    : node_(std::move(node)), nonce_(nonce), timer_(timings, random), known_(std::move(known)) {}

Ballot RegisterProposer::NextBallot() { return {++round_, node_, nonce_}; }

void RegisterProposer::UseBallot(Ballot ballot) {
  // A proposer's ballots only rise, so a late reply to an earlier one is never counted as a vote.
  TROUPE_INVARIANT(ballot > ballot_, ballot.round, ballot_.round);
  ballot_ = std::move(ballot);
}

// Ignores a round that is too high to be true, as the voters do.
void RegisterProposer::NoteBallot(const Ballot& ballot) {
  if (ballot.round > round_ && ballot.round - round_ > kRoundLeapMax) return;
  round_ = std::max(round_, ballot.round);
  if (kept_ && ballot > *kept_) kept_.reset();
}

// Returns true if the ballot can still win: the voters that have not refused are enough for a
// quorum.
bool RegisterProposer::CanStillSucceed() const {
  const VoterSet rest = replies_.NotRefused();
  return phase_ == Phase::kPreparing ? HasQuorum(*known_, rest) : write_.IsChosenBy(rest);
}

RegisterProposer::Effects RegisterProposer::Start(absl::Time now, absl::Time deadline,
                                                  Change change) {
  // A proposer runs one proposal at a time.
  TROUPE_INVARIANT(!busy(), phase_);
  Effects out;
  change_ = std::move(change);
  deadline_ = deadline;
  timer_.ForgetLosses();
  if (kept_) {
    UseBallot(*std::exchange(kept_, std::nullopt));
    Propose(now, known_, out);
  } else {
    SendPrepares(now, out);
  }
  return out;
}

void RegisterProposer::SendPrepares(absl::Time now, Effects& out) {
  phase_ = Phase::kPreparing;
  timer_.Restart(now);
  kept_.reset();
  // Raise the ballot's round by more than one after losing to another proposer. That proposer may
  // raise its own round while this prepare is in flight, and would then win again. The jump grows
  // with the number of losses.
  round_ += 2 * std::min(timer_.losses(), kLeapsMax);
  UseBallot(NextBallot());
  contested_ = false;
  found_ = {};
  VoterSet voters = extra_;
  AddVoters(*known_, voters);
  replies_.Ask(std::move(voters));
  for (const VoterId& voter : replies_.asked()) {
    out.send.push_back({voter, PrepareRequest{ballot_, known_->version}});
  }
}

void RegisterProposer::On(absl::Time now, const VoterId& from, const PromisedReply& reply,
                          Effects& out) {
  if (phase_ != Phase::kPreparing) return;
  replies_.Agree(from);
  if (reply.value != nullptr && reply.accepted > found_.accepted) {
    found_ = reply;
    round_ = std::max(round_, reply.accepted.round);
  }
  // If no voter that has answered has ever accepted a value, this proposer must not write one. Only
  // the founding of a cluster writes the first value (P2.3).
  if (found_.value == nullptr) return;
  VoterSet named;
  AddVoters(*found_.value, named);
  const VoterSet& asked = replies_.asked();
  if (!std::includes(asked.begin(), asked.end(), named.begin(), named.end())) {
    // The value that the voters have returned names further voters, which were not asked. Begin
    // again with a higher ballot, and ask the earlier and the further voters.
    if (extra_.size() > 8 * kVotersMax) extra_.clear();
    extra_.merge(named);
    return SendPrepares(now, out);
  }
  if (HasQuorum(*found_.value, replies_.agreed())) OnPrepared(now, out);
}

void RegisterProposer::OnPrepared(absl::Time now, Effects& out) {
  // The value found includes all chosen changes only if a quorum of its voters has promised (P2.4).
  TROUPE_INVARIANT(phase_ == Phase::kPreparing && HasQuorum(*found_.value, replies_.agreed()),
                   phase_, replies_.agreed().size());
  timer_.OnQuorum(now);
  const ValuePtr found = found_.value;
  // This proposer knows a newer chosen value than the one that the voters have returned. So these
  // voters, or this ballot, are out of date. Try again later.
  if (found->version < known_->version) return BackOff(now);
  if (Same(found, known_)) return Propose(now, found, out);
  SendAccepts(now, Phase::kWritingBack, found, found, out);
}

// Computes the next value from the chosen value `base`, and writes it.
void RegisterProposer::Propose(absl::Time now, const ValuePtr& base, Effects& out) {
  SendAccepts(now, Phase::kProposing, base, change_(base), out);
}

void RegisterProposer::SendAccepts(absl::Time now, Phase phase, ValuePtr base, ValuePtr value,
                                   Effects& out) {
  // Each write has a ballot of its own (P2.1): the `next_` of the previous write, or a later one.
  TROUPE_INVARIANT(!next_ || ballot_ >= *next_, ballot_.round, next_->round);
  if (phase == Phase::kWritingBack) {
    // A value is written back unchanged, right after the prepare that has found it.
    TROUPE_INVARIANT(phase_ == Phase::kPreparing && Same(value, found_.value), phase_);
  } else {
    // A new value is derived only from the newest value that is known to be chosen (P2.4).
    TROUPE_INVARIANT(Same(base, known_), base->version, known_->version);
    // Nodes tell values apart by their versions.
    TROUPE_INVARIANT(value->version != base->version || Same(value, base), base->version);
  }
  phase_ = phase;
  timer_.Restart(now);
  contested_ = false;
  next_ = NextBallot();
  write_.Begin(std::move(base), std::move(value));
  replies_.Ask(write_.Receivers());
  for (const VoterId& voter : replies_.asked()) {
    if (!write_.HoldsBack(voter)) SendAccept(voter, out);
  }
}

void RegisterProposer::SendAccept(const VoterId& voter, Effects& out) const {
  // In a change of voters, the new ones accept first (P2.4).
  TROUPE_INVARIANT(!write_.HoldsBack(voter), voter.node);
  out.send.push_back({voter, AcceptRequest{ballot_, *next_, write_.value(), known_->version}});
}

void RegisterProposer::On(absl::Time now, const VoterId& from, const AcceptedReply&, Effects& out) {
  if (!writes()) return;
  replies_.Agree(from);
  const VoterSet due = write_.TakeHeldBack(replies_.agreed());
  if (!due.empty()) timer_.Restart(now);
  for (const VoterId& voter : due) SendAccept(voter, out);
  if (write_.IsChosenBy(replies_.agreed())) OnWritten(now, out);
}

void RegisterProposer::OnWritten(absl::Time now, Effects& out) {
  timer_.OnQuorum(now);
  const ValuePtr written = write_.value();
  // A value is chosen only when a quorum of the voters that it names has accepted it (P2.5).
  TROUPE_INVARIANT(writes() && HasQuorum(*written, replies_.agreed()), phase_,
                   replies_.agreed().size(), written->voters.size());
  Learn(written);
  // A program of another version may have encoded the same map in other bytes.
  if (written->version == known_->version) known_ = written;
  extra_.clear();
  // The voters that accepted the value have also promised the ballot next_. So the next proposal
  // can use next_ without a prepare.
  if (!contested_ && write_.KeepsVoters() && Same(known_, written)) kept_ = next_;
  TellChosen(out);
  if (phase_ == Phase::kProposing) return Finish(written, out);
  if (!kept_) return SendPrepares(now, out);
  // The value `written` is now chosen. If change_ has nothing to change in it, the proposal is
  // done.
  ValuePtr changed = change_(written);
  if (Same(changed, written)) return Finish(written, out);
  UseBallot(*std::exchange(kept_, std::nullopt));
  SendAccepts(now, Phase::kProposing, written, std::move(changed), out);
}

void RegisterProposer::TellChosen(Effects& out) const {
  for (const VoterId& voter : replies_.asked()) {
    ValuePtr value = replies_.agreed().contains(voter) ? nullptr : write_.value();
    out.send.push_back({voter, ChosenNotice{ballot_, std::move(value)}});
  }
}

void RegisterProposer::On(absl::Time now, const VoterId& from, const RejectedReply& reply,
                          Effects& out) {
  // The voter has promised this very ballot, but its reply was lost, and it rejects the retry
  // because it promises no ballot twice (P2.1). Only a new ballot can get its promise.
  if (phase_ == Phase::kPreparing && reply.promised == ballot_ &&
      replies_.repeated().contains(from))
    return SendPrepares(now, out);
  // The voter has rejected a request, because it has promised a higher ballot. If that ballot is
  // this proposer's own, a later request of this proposer has only arrived before an earlier one.
  // Then no other proposer competes, and the rejection does not matter.
  if (reply.promised.node == node_ && reply.promised.nonce == nonce_) return;
  round_ = std::max(round_, reply.promised.round);
  contested_ = true;
  replies_.Refuse(from);
  if (phase_ == Phase::kIdle) kept_.reset();
  if (phase_ == Phase::kIdle || phase_ == Phase::kBackingOff) return;
  if (!CanStillSucceed()) return BackOff(now);
  timer_.OnRejection(now);
}

void RegisterProposer::On(absl::Time now, const VoterId&, const SupersededReply& reply,
                          Effects& out) {
  if (reply.chosen->version <= known_->version) return;
  if (VersionLeapsTooFar(known_->version, reply.chosen->version)) return;
  Learn(reply.chosen);
  if (phase_ != Phase::kIdle && phase_ != Phase::kBackingOff) SendPrepares(now, out);
}

void RegisterProposer::BackOff(absl::Time now) {
  phase_ = Phase::kBackingOff;
  kept_.reset();
  timer_.OnLoss(now);
}

RegisterProposer::Effects RegisterProposer::OnReply(absl::Time now, const VoterId& from,
                                                    const VoterReply& reply) {
  Effects out;
  std::visit(
      [&](const auto& r) {
        if (r.ballot != ballot_) return timer_.OnLateReply(now, r.ballot.round);
        if (replies_.asked().contains(from)) On(now, from, r, out);
      },
      reply);
  return out;
}

void RegisterProposer::OnDropped(absl::Time now, const Send& send) {
  const auto* prepare = std::get_if<PrepareRequest>(&send.request);
  const auto* accept = std::get_if<AcceptRequest>(&send.request);
  const bool awaited = writes() ? accept != nullptr && accept->ballot == ballot_
                                : prepare != nullptr && prepare->ballot == ballot_;
  if (!awaited) return;
  replies_.Drop(send.to, send.request);
  timer_.OnDropped(now);
}

RegisterProposer::Effects RegisterProposer::Tick(absl::Time now) {
  Effects out;
  if (!busy()) return out;
  if (now >= deadline_) {
    Finish(absl::DeadlineExceededError("no majority of the voters answered in time"), out);
  } else if (now >= timer_.ends()) {
    if (phase_ != Phase::kBackingOff) OnSilence(now);
    if (now >= timer_.ends()) SendPrepares(now, out);
  }
  if (now >= timer_.repeats()) RepeatDropped(out);
  return out;
}

// The requests stay exactly as they were, so a retry is as harmless as a late message.
void RegisterProposer::RepeatDropped(Effects& out) {
  timer_.OnRepeated();
  if (phase_ != Phase::kPreparing && !writes()) return;
  for (const auto& [voter, request] : replies_.TakeDropped()) out.send.push_back({voter, request});
}

// Called when the voters' time to answer is over.
void RegisterProposer::OnSilence(absl::Time now) {
  if (contested_) return BackOff(now);
  // Tell the timer how many answers were missing, so that it can notice if they only come late.
  const size_t majority = replies_.asked().size() / 2 + 1;
  timer_.OnSilence(ballot_.round, majority - std::min(replies_.agreed().size(), majority - 1));
}

bool RegisterProposer::WritesAbove(const Ballot& other) const {
  return writes() && ballot_ > other;
}

absl::Time RegisterProposer::wake() const {
  return busy() ? std::min({deadline_, timer_.ends(), timer_.repeats()}) : absl::InfiniteFuture();
}

void RegisterProposer::Cancel() {
  phase_ = Phase::kIdle;
  change_ = nullptr;
}

void RegisterProposer::Finish(absl::StatusOr<ValuePtr> outcome, Effects& out) {
  Cancel();
  out.outcome = std::move(outcome);
}

void RegisterProposer::Learn(const ValuePtr& chosen) {
  if (chosen == nullptr || chosen->version <= known_->version) return;
  known_ = chosen;
  // Forget the ballot that the voters had promised in advance for the next proposal. It is useless
  // now, because another proposer has won or the voters have changed.
  kept_.reset();
}

}  // namespace troupe
