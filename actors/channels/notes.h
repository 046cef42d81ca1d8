// The notes of letters: what a Letter has beside its parameters. These structs are
// the bytes as they are sent and stored.
#pragma once

#include <cstdint>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/channels/letter.h"

namespace troupe {

// An operator has so long to fix what keeps a one-way call from running. Then it is a dead letter.
inline constexpr absl::Duration kRefusedCallWaits = absl::Hours(7 * 24);

// Says what the parameters of an answer are.
enum class Ending : uint8_t {
  kOpen,     // Nothing: the call has not ended.
  kResults,  // Its results.
  kError,    // The error with which it has ended for good.
  kRefusal,  // An error that says that it has not run, or was undone by troupe.
  kGone,     // Nothing: the results are too large to keep.
};

// Of a one-way call whose outcome is told back to a part of its caller, and of that reply (C21).
// What follows is the part's own.
struct ReplyNote {
  uint16_t method = 0;             // Of the part.
  Ending outcome = Ending::kOpen;  // Is set in the reply. kGone in a call that wants none.
  // A call whose callee has no such method waits for a newer program, unless it is `optional`, or
  // until it lapses. That time is in seconds since 1970.
  uint8_t optional = false;
  uint32_t lapses = UINT32_MAX;
  // If set, the reply is a *receipt*: a call of `method` without the outcome, so an error is
  // treated like that of any one-way call. Its parameters follow.
  uint64_t receipt = false;

  bool wanted() const { return outcome == Ending::kOpen; }
  bool takes_errors() const { return wanted() && !receipt; }
};

// The metadata of a receipt has this key if the called actor lacks the method, or if the caller is
// not allowed to call it.
inline constexpr char kReceiptOfRefusal[] = "troupe-refused";

// Of Kind::kAsk. The chain of the call follows.
struct AskNote {
  static constexpr int64_t kNoDeadline = INT64_MAX;  // The call waits for as long as it takes.

  int64_t time_ms = 0;  // See Letter::timed().
  Id128 step;
  Id128 id;
  uint64_t lineage = 0;  // Of the called shard. No other lineage runs the call.
  uint64_t relay = 0;
  uint32_t unattended = false;  // See ActorCall.
  uint32_t chain_links = 0;
};

// Of Kind::kAnswer and Kind::kStep. The `target` of both is the actor that has asked.
struct StepNote {
  Id128 run = {};  // Only in a step.
  Id128 step = {};
  Id128 ask = {};  // Letter::id() of the call, if it is a letter.
  Ending outcome = Ending::kOpen;
  // In an answer: the call has changed something. In a step: it has or may have.
  uint8_t is_effect = false;
  // Only a step has the rest.
  uint8_t is_lone = false;  // The call has left as its run's only effect, with a deadline.
  uint8_t unused = 0;
  uint32_t heard = 0;  // Its outcome's place among those of the run. 0 for one that came at once.
  uint64_t checksum = 0;
  uint64_t lineage = 0;
};

// Of Kind::kDead. Texts follow (dead_letters.cc).
struct DeadNote {
  int64_t at_ms = 0;  // Since 1970.
  uint32_t effects = 0;
  uint32_t was_returned = false;  // The call was of Kind::kReturned.
};

// Of Kind::kStored and Kind::kKey.
struct StoredNote {
  int64_t time_ms = 0;  // See Letter::timed().
  ClientCall call;
  uint64_t lane_or_checksum = 0;
  uint64_t principal = 0;
  Ending outcome = Ending::kOpen;
  uint8_t unused[7] = {};
};

// Returns the target of such a letter, by which a restore finds its actor and shard. The actor's
// own key must not outlast its erasure.
ActorId Pseudonym(const ActorId& actor);

template <typename Note>
std::string_view BytesOfNote(const Note& note) {
  static_assert(std::has_unique_object_representations_v<Note> && sizeof note % 8 == 0);
  return {reinterpret_cast<const char*>(&note), sizeof note};
}

// Takes the rest of `note` from `header`, whose id is an ActorCall.
Letter MakeAsk(const CallHeader& header, const Payload& params, AskNote note);
ReplyNote ReplyNoteOf(const Letter& letter);
Letter MakeReply(const Letter::Content& told, const CallOutcome& outcome);
// Returns true if the target of an awaited letter waits for it. Throws FAILED if its chain
// is malformed.
bool CallsBack(const Letter::Content& ask, const AskNote& note);
// Returns the call that a letter makes. Throws FAILED if its note is malformed.
CallHeader HeaderOf(const Letter& letter);

// Convert results or an error to the parameters of an answer, and back.
Payload EncodeOutcome(const CallOutcome& outcome);
CallOutcome DecodeOutcome(Ending kind, Payload params);

}  // namespace troupe
