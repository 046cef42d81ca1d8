// CallBook: knows the calls that wait or run at an actor, and the records of calls that the actor
// has answered. If a call arrives again, CallBook makes sure that the call is answered but does not
// run twice (docs/protocol.md P6.3, P6.9).
//
// Used on one event loop only. The records themselves are part of KeptState. Letters need
// none of this, because their shard hands each over once.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/activation/mailbox.h"
#include "troupe/actors/activation/record_room.h"

namespace troupe {

class CallBook {
 public:
  CallBook(ActorSelf& self, KeptState& kept) : self_(self), kept_(kept), room_(self, kept, *this) {}
  KJ_DISALLOW_COPY(CallBook);

  RecordRoom& room() { return room_; }
  const RecordRoom& room() const { return room_; }

  // Returns true if both ids name the same call.
  static bool IsSame(const CallId& a, const CallId& b) { return KeyOf(a) == KeyOf(b); }

  // ---- Calls that arrive
  // Returns the hash by which this actor knows the call's arguments. The other methods take it as
  // `argument_hash`.
  uint64_t HashArguments(const CallHeader& header, const Payload& params) const;
  // Answers a call that has arrived before, either from its record or as soon as its first arrival
  // has run. Returns false if the call must run, because the call is new, or because its method is
  // $resumable and was interrupted.
  bool AnswerIfKnown(kj::Own<InboundCall>& call, uint64_t argument_hash);
  // Notes that the call waits or runs at this actor.
  void Open(const CallId& id, uint64_t argument_hash) {
    if (!IsLetter(id)) open_[KeyOf(id)] = {argument_hash, {}};
  }
  uint64_t HashOf(const CallId& id) const {
    return IsLetter(id) ? 0 : open_.at(KeyOf(id)).argument_hash;
  }

  // ---- Calls whose turn has come
  // Drops a queued call if its deadline has passed, or if its caller has given it up.
  // Returns true if the call was dropped.
  bool WaitedInVain(kj::Own<InboundCall>& call, absl::Time now);
  // If the deadline of a queued call has passed, gives its place in the mailbox to a repeat of the
  // call that has time left.
  void PassOn(kj::Own<InboundCall>& place, absl::Time now);
  // Ends all calls in the mailbox whose deadline has passed. `blocker` returns the part of the
  // error text that says what the calls have waited for.
  void EndLateCalls(Mailbox& mailbox, absl::Time now, kj::Function<std::string()> blocker);
  void EndLate(kj::Own<InboundCall> call, const std::string& why);
  // Returns true if an earlier run of the call was cut short by a failover, after Persisted() had
  // saved some of its changes (P6.8).
  bool WasInterrupted(const InboundCall& call) const;

  // ---- Calls that have ended
  enum class Recorded : uint8_t { kYes, kNo, kNotNeeded };
  // Answers the call, and its repeats, once all in-sync copies have the changes that the call has
  // made. With Recorded::kNo the call gets no record, so that it can run again. With
  // Recorded::kNotNeeded the call has taken effect, but gets no record, as its method is
  // idempotent.
  void Answer(kj::Own<InboundCall> call, uint64_t hash, CallOutcome outcome, Recorded recorded);
  // Records and answers a call that has not run in a turn, for example because its claim was
  // refused.
  void AnswerAtOnce(kj::Own<InboundCall> call, uint64_t hash, CallOutcome outcome);
  void Record(const CallId& id, uint64_t argument_hash, const CallOutcome& outcome);
  void AnswerRepeats(const CallId& id, uint64_t argument_hash);
  // Answers the waiting duplicates of the call `id` with `outcome`. Stores no record of the call,
  // so it can still run if it is sent once more. The outcome Moved makes the caller's side resend
  // the call automatically.
  void FinishRepeats(const CallId& id, const CallOutcome& outcome);
  // Sends the answer once all in-sync copies have the changes on which the answer depends. `kind`
  // says which changes these are.
  void FinishWhenSafe(HoldKind kind, kj::Own<InboundCall> call, CallOutcome outcome,
                      ReadTicket ticket = {});

  // Answers a call from an actor of the same shard, without waiting for replication (P6.24).
  void FinishLocally(InboundCall& call, CallOutcome&& outcome);
  // Ends a letter, in one batch with the changes that it has made.
  void FinishLetter(InboundCall& call, CallOutcome&& outcome);
  // Removes and returns the repeats of a call.
  std::vector<kj::Own<InboundCall>> TakeRepeats(const CallId& id);
  void Clear() { open_.clear(); }

 private:
  // The caller and the call id. The id alone is not enough, because two actors may choose the same
  // id.
  using CallKey = std::tuple<ActorId, Id128, uint64_t>;
  struct OpenCall {
    uint64_t argument_hash = 0;
    std::vector<kj::Own<InboundCall>> repeats;  // Later arrivals of the same call.
  };
  static CallKey KeyOf(const CallId& id);
  bool MayRunAgain(const InboundCall& call, const RecordLookup& found) const;
  bool RunsFrom(const InboundCall& call, const RecordLookup& found) const;
  kj::Exception Interrupted(const InboundCall& call) const;
  bool IsOutdated(const InboundCall& call) const;
  bool IsOvertaken(const CallId& id) const;
  bool PassOnOutdated(kj::Own<InboundCall>& place, absl::Time now);
  void AnswerRecorded(kj::Own<InboundCall> call, const CallRecord& record);
  void AnswerRepeat(kj::Own<InboundCall> repeat, uint64_t argument_hash);

  ActorSelf& self_;
  KeptState& kept_;
  RecordRoom room_;
  std::map<CallKey, OpenCall> open_;
};

}  // namespace troupe
