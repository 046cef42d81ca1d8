#include "troupe/membership/register/register_acceptor.h"

#include <algorithm>

#include "troupe/membership/map/membership_mutations.h"
#include "troupe/runtime/invariant.h"

namespace troupe {
namespace {

uint64_t ChosenVersionOf(const AcceptorState& state) {
  return state.chosen == nullptr ? 0 : state.chosen->version;
}

// Checks the rules of Paxos for one step of a voter (P2.1 to P2.3). The state `before` may come
// from a damaged disk, so only the step's own changes are checked.
void CheckStep(const AcceptorState& before, const AcceptorState& after,
               const RegisterAcceptor::Effects& effects) {
  // A voter never takes back a promise, and never forgets a chosen value.
  TROUPE_INVARIANT(after.promised >= before.promised, after.promised.round, before.promised.round);
  TROUPE_INVARIANT(ChosenVersionOf(after) >= ChosenVersionOf(before));
  const bool has_accepted = after.accepted != before.accepted || after.value != before.value;
  if (has_accepted) {
    // It accepts no ballot below its promise, and promises at least the ballot that it accepts.
    TROUPE_INVARIANT(before.promised <= after.accepted && after.accepted <= after.promised,
                     before.promised.round, after.accepted.round, after.promised.round);
    // It accepts only one value under each ballot.
    TROUPE_INVARIANT(before.value == nullptr || after.accepted != before.accepted);
  }
  const VoterReply* reply = effects.reply ? &*effects.reply : nullptr;
  const auto* promise = std::get_if<PromisedReply>(reply);
  const auto* acceptance = std::get_if<AcceptedReply>(reply);
  // It promises each ballot only once, and remembers each vote that it reports.
  TROUPE_INVARIANT(!promise ||
                   (promise->ballot > before.promised && promise->ballot == after.promised));
  TROUPE_INVARIANT(!acceptance || acceptance->ballot == after.accepted);
  // A vote is on disk before the proposer hears of it.
  TROUPE_INVARIANT(!(promise || acceptance) ||
                   effects.persist == RegisterAcceptor::Persist::kBeforeReply);
}

}  // namespace

void RegisterAcceptor::Enter(uint64_t generation) {
  if (generation <= state_.generation) return;
  if (state_.generation != 0) state_ = {};
  state_.generation = generation;
}

RegisterAcceptor::Effects RegisterAcceptor::Step(const VoterRequest& request) {
  const AcceptorState before = state_;
  const Effects effects = std::visit([this](const auto& r) { return On(r); }, request);
  CheckStep(before, state_, effects);
  return effects;
}

std::optional<VoterReply> RegisterAcceptor::AnswerIfBehind(const Ballot& ballot,
                                                           uint64_t known) const {
  const bool is_behind = state_.chosen != nullptr && state_.chosen->version > known;
  if (!is_behind || Mutated(kStaleProposerServed)) return std::nullopt;
  return SupersededReply{ballot, state_.chosen};
}

bool RegisterAcceptor::CanBeTrue(const Ballot& ballot) const {
  const uint64_t seen = std::max(state_.promised.round, state_.accepted.round);
  return ballot.round <= seen || ballot.round - seen <= kRoundLeapMax;
}

RegisterAcceptor::Effects RegisterAcceptor::On(const PrepareRequest& prepare) {
  if (!CanBeTrue(prepare.ballot)) return {.ignored = true};
  if (auto answer = AnswerIfBehind(prepare.ballot, prepare.known)) {
    return {Persist::kNothing, answer};
  }
  // Promise a ballot only if it is higher than the last promised one. If the two are equal, a
  // proposer may already have used this ballot for a value.
  if (prepare.ballot <= state_.promised) {
    return {Persist::kNothing, RejectedReply{prepare.ballot, state_.promised}};
  }
  if (!Mutated(kPromiseForgotten)) state_.promised = prepare.ballot;
  return {Persist::kBeforeReply, PromisedReply{prepare.ballot, state_.accepted, state_.value}};
}

RegisterAcceptor::Effects RegisterAcceptor::On(const AcceptRequest& accept) {
  // CanBeTrue() refuses a ballot whose round is implausibly far above the rounds that this voter
  // has seen. A new voter has seen none, so it skips this check.
  const bool is_new = state_.promised.round == 0;
  if (VersionLeapsTooFar(ChosenVersionOf(state_), accept.value->version)) return {.ignored = true};
  if ((!is_new && !CanBeTrue(accept.ballot)) ||
      (accept.next > accept.ballot && accept.next.round - accept.ballot.round > kRoundLeapMax)) {
    return {.ignored = true};
  }
  // If the voter has already accepted a value at this ballot, the request is a repetition, because
  // each ballot is used for only one value. Accept it again, whatever the voter has promised since.
  // The value may not be on disk yet, so the second reply waits for the disk, too.
  if (state_.value != nullptr && accept.ballot == state_.accepted) {
    return {Persist::kBeforeReply, AcceptedReply{accept.ballot}};
  }
  if (auto answer = AnswerIfBehind(accept.ballot, accept.known)) {
    return {Persist::kNothing, answer};
  }
  if (accept.ballot < state_.promised) {
    return {Persist::kNothing, RejectedReply{accept.ballot, state_.promised}};
  }
  state_.promised = std::max(accept.ballot, accept.next);
  state_.accepted = accept.ballot;
  state_.value = accept.value;
  return {Persist::kBeforeReply, AcceptedReply{accept.ballot}};
}

RegisterAcceptor::Effects RegisterAcceptor::On(const ChosenNotice& chosen) {
  ValuePtr value = chosen.value;
  if (value == nullptr && chosen.ballot == state_.accepted) value = state_.value;
  if (value != nullptr && VersionLeapsTooFar(ChosenVersionOf(state_), value->version)) {
    return {.ignored = true};
  }
  bool newer =
      value != nullptr && (state_.chosen == nullptr || value->version > state_.chosen->version);
  if (!newer) return {};
  state_.chosen = value;
  return {Persist::kSoon, std::nullopt};
}

}  // namespace troupe
