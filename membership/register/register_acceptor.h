// RegisterAcceptor: one voter of the register.
//
// No I/O; not thread-safe. A voter must never forget what it has promised and accepted. So if the
// node has a data directory, the caller writes AcceptorState to disk. If it has none, the voter
// ends with its process, and the next process is a different voter (docs/protocol.md P2.2-2.3). A
// voter that is removed from the voters of the register keeps its state and still answers.
#pragma once

#include <optional>

#include "troupe/membership/register/register_types.h"

namespace troupe {

struct AcceptorState {
  Ballot promised;  // The highest promised ballot. Lower ballots are refused.
  Ballot accepted;  // The ballot at which `value` was accepted. Round 0 if there is no value.
  ValuePtr value;
  ValuePtr chosen;  // The newest value that is known to be chosen. Null if none is.
  // The generation of the register that this state belongs to; 0 if there is none yet. A new
  // generation begins when the register is recovered after most voters were lost (P2.12).
  uint64_t generation = 0;
};

// By how much the round of a ballot may be above all rounds that a voter has seen. The voter
// ignores requests with higher rounds, because no honest proposer makes such leaps. If voters
// promised ballots at the end of the range, no proposer could ever find a higher one.
inline constexpr uint64_t kRoundLeapMax = uint64_t{1} << 32;

class RegisterAcceptor {
 public:
  explicit RegisterAcceptor(AcceptorState state = {}) : state_(std::move(state)) {}

  enum class Persist {
    kNothing,
    kSoon,         // Write state() to disk later. It does no harm if this write is lost.
    kBeforeReply,  // Write state() to disk before the reply is sent. If that fails, drop the reply.
  };
  struct Effects {
    Persist persist = Persist::kNothing;
    std::optional<VoterReply> reply = std::nullopt;
    // True if the request was ignored, because its round or its version is impossibly high.
    bool ignored = false;
  };
  // Handles one request of a proposer. Any request that the codec accepts is safe to pass.
  Effects Step(const VoterRequest& request);

  // Returns true if this voter may answer requests of this generation of the register. After a
  // recovery of the register, a voter must not answer requests of the old generation.
  bool VotesIn(uint64_t generation) const {
    return state_.generation == 0 || state_.generation == generation;
  }
  // Makes this a voter of `generation` of the register. The voter forgets its state if the state
  // belongs to an older generation. Does nothing if `generation` is not newer. The caller need not
  // write the change to disk at once, because the next promise is written together with the new
  // generation.
  void Enter(uint64_t generation);

  const AcceptorState& state() const { return state_; }

 private:
  bool CanBeTrue(const Ballot& ballot) const;
  Effects On(const PrepareRequest& prepare);
  Effects On(const AcceptRequest& accept);
  Effects On(const ChosenNotice& chosen);
  // Returns a reply with the newest chosen value if the proposer does not know that value yet. Else
  // returns nothing.
  std::optional<VoterReply> AnswerIfBehind(const Ballot& ballot, uint64_t known) const;

  AcceptorState state_;
};

}  // namespace troupe
