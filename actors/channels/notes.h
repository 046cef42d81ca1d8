// The notes of letters: the data that a Letter has beside its parameters, with one struct for each
// kind of letter. The structs are sent and stored as they lie in memory, so they have no padding.
#pragma once

#include <cstdint>
#include <optional>

#include "troupe/actors/calls/call.h"
#include "troupe/actors/channels/letter.h"

namespace troupe {

struct ClusterState;

// From this format level on, letters may have an EffectKey, and actors leave wills.
inline constexpr uint32_t kLevelOfLosses = 2;

// A one-way call that is refused for this long becomes a dead letter. Until then, an operator can
// fix the cause (C22).
inline constexpr absl::Duration kRefusedCallWaits = absl::Hours(7 * 24);

// Says how a call has ended, and so what the parameters of its answer or step contain.
enum class Ending : uint8_t {
  kOpen,     // Nothing: the call has not ended.
  kResults,  // Its results.
  kError,    // The error with which it has ended for good.
  kRefusal,  // An error that says that it has not run, or was undone by troupe.
  kGone,     // Nothing: the results are too large to keep.
};

// The note of a one-way call whose outcome goes back to a module's part of the caller, and the note
// of that *reply* (C21). The part's own bytes follow, and return with the reply.
struct ReplyNote {
  uint16_t method = 0;  // The method of the part that gets the reply.
  // In a call, kOpen asks for a reply, and kGone for none. In a reply, says how the call has ended.
  Ending outcome = Ending::kOpen;
  // If the callee lacks the method, an `optional` call ends at once. Any other waits for a newer
  // program until the time `lapses`, in seconds since 1970.
  uint8_t optional = false;
  uint32_t lapses = UINT32_MAX;
  // If set, the reply is a *receipt*: a call of `method` whose parameters are the part's own bytes.
  // It does not have the outcome, so an error is treated like that of any one-way call.
  uint32_t receipt = false;
  // These two are only for a call that wants no reply. With a key, the call's Id128 follows.
  uint8_t ignores_declared_errors = false;  // See TellOptions.
  EffectKey key = {};

  bool wanted() const { return outcome == Ending::kOpen; }
  // Returns true if an error goes to the caller's part, and so leaves no dead letter.
  bool takes_errors() const { return wanted() && !receipt; }
};

// The metadata of a receipt has this key if the called actor lacks the method, or if the caller is
// not allowed to call it.
inline constexpr char kReceiptOfRefusal[] = "troupe-refused";

// The note of Kind::kAsk. The chain of the call follows, with `chain_links` entries.
struct AskNote {
  static constexpr int64_t kNoDeadline = INT64_MAX;  // The call waits for as long as it takes.

  int64_t time_ms = 0;         // See Letter::timed().
  Id128 step;                  // The caller's step (StepKey::id), which the answer names again.
  Id128 id;                    // ActorCall::id.
  uint64_t lineage = 0;        // Of the called shard. No other lineage runs the call.
  uint64_t relay = 0;          // See ActorCall.
  uint8_t unattended = false;  // See ActorCall.
  EffectKey key = {};
  uint32_t chain_links = 0;
};

// The note of Kind::kAnswer and Kind::kStep. In both, the letter's `target` is the actor that has
// made the call, and its `caller` is the actor that was called.
struct StepNote {
  Id128 run = {};  // Only in a step.
  Id128 step = {};
  Id128 ask = {};  // Letter::id() of the call, if it is a letter.
  Ending outcome = Ending::kOpen;
  // In an answer, says that the call has changed something. In a step, says that it has or may
  // have.
  uint8_t is_effect = false;
  // Only a step has the rest.
  uint8_t is_lone = false;  // The call has left as its run's only effect, with a deadline.
  uint8_t unused = 0;
  uint32_t heard = 0;     // The place of its outcome (journal.h), or 0 if it has none.
  uint64_t checksum = 0;  // Of the arguments, or the value of Journal::RecallOrNote().
  uint64_t lineage = 0;   // Of the called shard, when the call left.
};

// The note of Kind::kDead. Texts follow (dead_letters.cc).
struct DeadNote {
  int64_t at_ms = 0;              // Since 1970.
  uint32_t effects = 0;           // How many of the texts describe effects.
  uint32_t was_returned = false;  // The call was of Kind::kReturned.
};

// The note of Kind::kStored and Kind::kKey.
struct StoredNote {
  int64_t time_ms = 0;  // See Letter::timed().
  ClientCall call;
  uint64_t lane_or_checksum = 0;  // The lane for kStored, the arguments' checksum for kKey.
  uint64_t principal = 0;         // The account that pays for the answer (AnswerQuotas).
  Ending outcome = Ending::kOpen;
  uint8_t lineage = 0;  // For the outcome of an actor's call, that of its EffectKey.
  uint8_t unused[6] = {};
};

// The note of Kind::kWill: where the testator was when it left the will.
struct WillNote {
  uint64_t shard = 0;
  uint64_t lineage = 0;
};

// The parameters of kWillMethod, which a testator tells to an heir (wills.h). If the testator's
// shard is lost, one of the two gets a one-way call for a part from the other.
struct Will {
  enum class Callee : uint8_t { kHeir, kTestator };

  uint64_t name = 0;    // The will replaces an earlier one of this name between the two actors.
  uint16_t method = 0;  // 0 only revokes that one.
  Callee callee = Callee::kHeir;
  Payload params = {};

  // Returns true if the actors of this shard must leave wills.
  static bool IsNeeded(const ClusterState& map, ShardId shard);
  Payload Encode() const;
  static std::optional<Will> Decode(const Payload& encoded);  // Nothing if it is malformed.
};

// Returns the name that a letter of Kind::kKey has as its target. It consists of hashes, by which a
// restore finds the actor and its shard. The actor's own key cannot be used, because it must not
// outlast the actor's erasure.
ActorId Pseudonym(const ActorId& actor);

template <typename Note>
std::string_view BytesOfNote(const Note& note) {
  static_assert(std::has_unique_object_representations_v<Note> && sizeof note % 8 == 0);
  return {reinterpret_cast<const char*>(&note), sizeof note};
}

// Returns the letter for an awaited call. The id in `header` must be an ActorCall. The caller sets
// only the time, the step and the lineage in `note`.
Letter MakeAsk(const CallHeader& header, const Payload& params, AskNote note);
// For a letter without a ReplyNote, returns one that asks for no reply.
ReplyNote ReplyNoteOf(const Letter& letter);
// Returns the key of a call, which marks nothing unless the letter has one.
inline EffectKey EffectKeyOf(const Letter& call) {
  if (call.kind() == Letter::Kind::kAsk) return call.note<AskNote>().key;
  return call.has_note() ? ReplyNoteOf(call).key : EffectKey();
}
// Returns ActorCall::id. Only with an EffectKey can two one-way calls have the same.
Id128 IdOfCall(const Letter& call);
// Returns the reply or the receipt for a one-way call that has asked for it.
Letter MakeReply(const Letter::Content& told, const CallOutcome& outcome);
// Returns true if the letter must not be sent again once it may have reached a shard that is lost
// (C18). The calls of modules are, because these know what to make of them.
bool FailsWithItsReceiver(const Letter& letter);
// Return the error of such a letter, and the dead letter that its caller keeps, under the same id.
kj::Exception LostWithItsReceiver(const Letter& told);
Letter MakeDeadLetterOfLost(const Letter& told, std::string what, absl::Time now);
// Throws FAILED if the chain of an awaited call is malformed.
void CheckChain(const Letter::Content& ask, const AskNote& note);
// Returns the call that a letter makes. Throws FAILED if its note is malformed.
CallHeader HeaderOf(const Letter& letter);

// Convert results or an error to the parameters of an answer, and back.
Payload EncodeOutcome(const CallOutcome& outcome);
CallOutcome DecodeOutcome(Ending kind, Payload params);

}  // namespace troupe
