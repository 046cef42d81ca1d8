// The notes of letters: what a Letter has beside its parameters. These structs are
// the bytes as they are sent and stored.
#pragma once

#include <cstdint>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/channels/letter.h"

namespace troupe {

// An operator has so long to mend what keeps a told call from its next attempt (C13, C22).
inline constexpr absl::Duration kRefusedCallWaits = absl::Hours(7 * 24);

// Says what the parameters of an answer are.
enum class Ending : uint8_t {
  kOpen,     // Nothing: the call has not ended.
  kResults,  // Its results.
  kError,    // The error with which it has ended for good.
  kRefusal,  // An error after which the same call may run again.
  kGone,     // Nothing: the results are too large to keep.
};

// Of a told call whose outcome is told back to a part of its caller, and of that reply (C21). What
// follows is the part's own.
struct ReplyNote {
  uint16_t method = 0;             // Of the part.
  Ending outcome = Ending::kOpen;  // Is set in the reply. kGone in a call that wants none.
  // A call whose callee has no such method waits for a newer program, unless it is `optional`, or
  // until it lapses. That time is in seconds since 1970.
  uint8_t optional = false;
  uint32_t lapses = UINT32_MAX;
  // If set, the reply is a *receipt*: a call of `method` of the caller itself, without the outcome.
  // Its parameters follow.
  uint64_t interface_id = 0;

  bool wanted() const { return outcome == Ending::kOpen; }
  bool takes_errors() const { return wanted() && interface_id == 0; }
};

// Of Kind::kAsk. The chain of the call follows.
struct AskNote {
  int64_t time_ms = 0;  // See Letter::timed().
  Id128 run;
  Id128 step;
  Id128 id;
  uint64_t lineage = 0;  // Of the called shard. No other lineage runs the call.
  uint64_t relay = 0;
  uint32_t repeats = false;
  uint32_t chain_links = 0;
};

// What has become of the CallScope of a step, such as a transaction (C13).
enum class ScopeState : uint8_t {
  kNone,     // Or it has given up after a temporary error.
  kReplays,  // It deals with the step's outcome, even if that is an error.
  kFailed,   // For good, and without effect.
};

// Of Kind::kAnswer and Kind::kStep. The `target` of both is the actor that has asked.
struct StepNote {
  int64_t time_ms = 0;  // Until when a step is kept. See Letter::timed().
  Id128 run = {};
  Id128 step = {};
  Id128 ask = {};  // Letter::id() of the call.
  Ending outcome = Ending::kOpen;
  uint8_t undone = false;  // It has no effect, so a further attempt of the run makes it anew.
  // Only a step has the rest.
  uint8_t query = false;  // It may be made again, as a read may (C14, C15).
  uint8_t unused = 0;
  uint32_t heard = 0;  // Rises with each outcome that the run gets. 0 for one that came at once.
  uint64_t checksum = 0;
  uint64_t lineage = 0;
  uint32_t timed_out = 0;  // Like `heard`, if the run has stopped waiting before the outcome came.
  uint8_t lost = false;    // It has stopped because the called shard was lost.
  ScopeState scope = ScopeState::kNone;
  uint8_t turned_away = false;  // Its results mean as much as a temporary error.
  uint8_t stale = false;  // A query of an earlier attempt, of which only `heard` still holds (C13).
};

inline bool IsFinal(const StepNote& note) {
  return note.outcome != Ending::kOpen && note.outcome != Ending::kRefusal;
}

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
