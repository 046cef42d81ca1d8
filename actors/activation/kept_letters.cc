// KeptState: turns the calls that an actor tells into letters.

#include <bit>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/find_congestion.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/hash_input.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// So long a call waits for its method if a client may have made up its target (C22).
constexpr absl::Duration kDoubtfulCallWaits = absl::Seconds(30);

// Returns true if the program has named the target's type by Know(), so it may start later.
bool IsExpected(const Registry& registry, const Letter::Content& call) {
  const auto known = registry.languages().find(call.target.type);
  return known != registry.languages().end() &&
         (TableOf(call) != 0 || known->second.findSuperclass(call.interface_id) != nullptr);
}

// Returns true unless this node has the method, or only other programs host the type. Of a method
// that the program has chosen, it needs only the interface: a newer node may have published it.
bool SeemsMadeUp(const ActivationWorker& worker, const Letter::Content& call) {
  if (IsObserverKey(call.target.key)) return false;
  const ActorType* type = worker.registry().Find(call.target.type);
  if (type == nullptr)
    return worker.map().FindType(call.target.type) == nullptr &&
           !IsExpected(worker.registry(), call);
  if (TableOf(call) != 0 || type->FindMethod(call.interface_id, call.method_id)) return false;
  return !call.metadata.Find(kPublishedByClient).empty() ||
         type->interface.findSuperclass(call.interface_id) == nullptr;
}

// The program chooses the interface of a call, but a ref can name any type. A topic, whose calls
// lapse anyway, has both from its callers.
bool MayBeChosenByClient(const Letter::Content& call, const ReplyNote& note) {
  if (TableOf(call) != 0) return !HasFlag(call, kUrgent);
  if (note.lapses == ReplyNote().lapses) return call.target.type != call.interface_id;
  static const std::string subscribed = OfSubscriber(kPublishedByClient);
  return !call.metadata.Find(kPublishedByClient).empty() || !call.metadata.Find(subscribed).empty();
}

bool IsDoubtful(const ActivationWorker& worker, const Letter::Content& call,
                const ReplyNote& note) {
  // An honest call looks the same if its type starts late, so it is at stake only for strangers.
  return MayBeChosenByClient(call, note) && SeemsMadeUp(worker, call) &&
         (!call.metadata.Find(kUser).empty() || worker.registry().judges_callers());
}

Letter MakeToldLetter(const ActivationWorker& worker, Letter::Content call) {
  ReplyNote note{.outcome = Ending::kGone};
  std::string_view rest = call.note;
  TakeFlat(rest, note);
  if (!IsDoubtful(worker, call, note)) return Letter(call);
  note.lapses = static_cast<uint32_t>(absl::ToUnixSeconds(worker.WallNow() + kDoubtfulCallWaits));
  const std::string bytes = std::string(BytesOfNote(note)).append(rest);
  call.note = bytes;
  return Letter(call);
}

}  // namespace

void KeptState::Tell(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                     const Payload& params, const CallMetadata& metadata,
                     std::string_view reply_note, Pacing pacing) {
  RequireTurnThatGoesOn("Tell()");
  if (target.type == 0) {
    kj::throwFatalException(
        Failed("Tell() was called with an empty ref, for example of a parameter that was not set"));
  }
  if (IsChildKey(target.key)) {
    kj::throwFatalException(
        Failed(absl::StrCat("actor ", self_.Name(), " cannot use Tell() for its child ",
                            std::string(NameOfChildKey(target.key)),
                            ", because the child may end before the call is sent: make an ordinary "
                            "call, and wait for the answer or drop the promise")));
  }
  const auto limit = [this](const char* what, size_t bytes, size_t most) {
    if (bytes <= most) return;
    kj::throwFatalException(
        Failed(absl::StrCat("actor ", self_.Name(), " cannot make this told call: ", what,
                            " would take ", bytes, " bytes; at most ", most, " are allowed")));
  };
  limit("the key of the called actor", target.key.size(), kKeyBytesMax);
  limit("its parameters", params.size_bytes(), kToldCallBytesMax);
  if (!self_.worker.congestion().empty() && pacing == Pacing::kByCongestion)
    CheckCongestion(target, method_id);
  const uint64_t call = turn->code.occasion().call;
  const uint64_t parent = call != 0 ? call + self_.key_hash : Frame().inbound.lo;
  const uint64_t descent = (std::rotl(parent, 29) + turn->letters.size() + 1) * 0xBF58476D1CE4E5B9;
  Letter letter = MakeToldLetter(
      self_.worker, {self_.id, target, interface_id, method_id, params.words(),
                     turn->frame.metadata.And(metadata), Letter::Kind::kCall, descent, reply_note});
  const size_t bytes = turn->letter_bytes + letter.bytes().size();
  limit("the told calls of this turn", bytes, kToldBytesMax);
  if (savepoint != nullptr)
    limit("the told calls that can still be undone", bytes + SizeOfRow(savepoint->letters),
          kSavepointLetterBytesMax);
  AddToTurn(std::move(letter));
}

// A turn on which letters wait must go on, or two congested actors could wait for each other. So
// must one with an effect. Later calls of its method are held back instead.
void KeptState::CheckCongestion(const ActorId& target, uint16_t method_id) {
  Congestion& congestion = self_.worker.congestion();
  const auto place = FindCongestion(self_, target, method_id);
  if (!place) return;
  turn->met_congestion = true;
  const Congestion::Place relay = Frame().relay;
  const bool floods = congestion.Has(Congestion::OfFlood(Congestion::OfActor(target))) &&
                      (std::exchange(turn->met_flood, true) || relay == Congestion::kUnknownMethod);
  if ((relay != 0 && !floods) || has_effects()) {
    if (relay != 0) return congestion.NoteFeeder(relay, *place);
    // Each run may be at another actor. But only a flood is worth refusing the method at all of
    // them.
    const Congestion::Place flood = Congestion::OfFlood(*place);
    if (congestion.Has(flood)) congestion.NoteFeeder(PlaceOfMethod(self_.id.type), flood);
    return congestion.NoteFeeder(PlaceOfMethod(self_.key_hash), *place);
  }
  RefuseTurn();
  kj::throwFatalException(Overloaded(
      absl::StrCat("actor ", self_.Name(), " cannot make another told call now: too many wait for ",
                   self_.worker.NameOf(target),
                   ", or for an actor that it tells; call again later"),
      ErrorCode::kCongested));
}

// Stands for this turn's method at one actor, or at all actors of a type.
Congestion::Place KeptState::PlaceOfMethod(uint64_t actor_or_type) const {
  return HashInput(actor_or_type, 0).Hash(turn->code.occasion().place);
}

bool KeptState::FeedsCongestion() const {
  const Congestion& congestion = self_.worker.congestion();
  return !congestion.empty() && turn->frame.relay == 0 &&
         (congestion.Has(PlaceOfMethod(self_.key_hash)) ||
          congestion.Has(PlaceOfMethod(self_.id.type)));
}

bool KeptState::MayBeFalseRef(const CallHeader& call) const {
  if (call.actor.type == call.interface_id) return false;
  return IsDoubtful(self_.worker,
                    {self_.id, call.actor, call.interface_id, call.method_id, {}, call.metadata},
                    {});
}

void KeptState::TellPart(const ActorId& target, uint16_t method_id, const Payload& params) {
  Letter letter = MakeToldLetter(
      self_.worker, {self_.id, target, kActivationInterface, method_id, params.words()});
  if (open()) return AddToTurn(std::move(letter));
  Post(std::move(letter));
  MarkDirty();
}

void KeptState::AddToTurn(Letter letter) {
  turn->letter_bytes += letter.bytes().size();
  turn->letters.push_back(std::move(letter));
}

void KeptState::Post(Letter letter) {
  self_.worker.memory().OnTaken(letter.bytes().size());
  self_.shard.Post(std::move(letter));
}

}  // namespace troupe
