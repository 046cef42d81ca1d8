#include "troupe/membership/register/register_acceptor.h"

#include <algorithm>

#include "troupe/membership/map/membership_mutations.h"

namespace troupe {

void RegisterAcceptor::Enter(uint64_t generation) {
  if (generation <= state_.generation) return;
  if (state_.generation != 0) state_ = {};
  state_.generation = generation;
}

RegisterAcceptor::Effects RegisterAcceptor::Step(const VoterRequest& request) {
  return std::visit([this](const auto& r) { return On(r); }, request);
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
  const uint64_t version = state_.chosen == nullptr ? 0 : state_.chosen->version;
  if (accept.value->version > version && accept.value->version - version > kVersionLeapMax) {
    return {.ignored = true};
  }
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
  const uint64_t known = state_.chosen == nullptr ? 0 : state_.chosen->version;
  if (value != nullptr && value->version > known && value->version - known > kVersionLeapMax) {
    return {.ignored = true};
  }
  bool newer =
      value != nullptr && (state_.chosen == nullptr || value->version > state_.chosen->version);
  if (!newer) return {};
  state_.chosen = value;
  return {Persist::kSoon, std::nullopt};
}

}  // namespace troupe
