// RecordRoom: makes sure that an actor has room for the records of answered calls. The number of
// these records is limited.
//
// Used on one event loop only. Records are removed when their callers say that they will not repeat
// the calls, and when they are old (docs/protocol.md P6.5). While there is no room for another
// record, the next call waits, and only actors that have records here may finish their turns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/kept_state.h"

namespace troupe {

class CallBook;
class Mailbox;

class RecordRoom {
 public:
  RecordRoom(ActorSelf& self, KeptState& kept, CallBook& calls)
      : self_(self), kept_(kept), calls_(calls) {}

  // Returns true if the call must wait, because there is no room for its record.
  bool MustWait(const InboundCall& call);
  // Called when the first call in the mailbox must wait. Returns the index of a later call that
  // need not wait, and that overtakes no call of the same caller.
  std::optional<size_t> FindPassingCall(Mailbox& mailbox);
  // Answers the call with an error, and returns true, if there is no room for its record and most
  // records are of calls by the caller's present turn. Waiting could deadlock: these records stay
  // until that turn ends, and that turn may be waiting for this call.
  bool RefuseIfFilled(kj::Own<InboundCall>& call);
  bool full() const { return full_; }
  std::string WhyFull() const;  // For error messages. Empty if there is room.

  // Called when a call arrives while there is no room for another record. The id of this call says
  // which earlier calls the caller will not repeat. Drops the records of these earlier calls.
  void HearOf(const CallId& id);
  // Handles a message in which a calling actor says which of its calls it will not repeat. Drops
  // the records of these calls.
  void DeliverMark(kj::Own<InboundCall> call);
  // Handles a question from an actor that this actor has called earlier: "Which of your calls will
  // you never repeat?" That actor uses the reply to drop its records of these calls.
  void DeliverAskMark(kj::Own<InboundCall> call);

  // Must be called regularly. If there is no room for another record, drops old records. Also asks
  // callers that have been silent for long which records of their calls can be dropped.
  void Look(absl::Time now);

 private:
  struct Description {
    absl::Time made;
    std::string text;
  };

  bool HasRoomFor(const InboundCall& call) const;
  bool IsFilledByCallerOf(const InboundCall& call) const;
  const std::string& DescribeUndone();
  void NoteDropped(size_t count_before);
  void AskSilentCallers(absl::Time now);
  void AskMark(const ActorId& caller);
  bool TakeMark(const ActorCall& last);

  ActorSelf& self_;
  KeptState& kept_;
  CallBook& calls_;
  bool full_ = false;          // True if the table had no room when the last call's turn came.
  bool search_again_ = false;  // Calls that FindPassingCall() has skipped may have room now.
  absl::Time made_room_ = absl::InfinitePast();
  absl::Time asked_ = absl::InfinitePast();
  std::unique_ptr<Description> undone_;  // The last result of DescribeUndone(), or null.
};

}  // namespace troupe
