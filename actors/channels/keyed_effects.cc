#include "troupe/actors/channels/keyed_effects.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/calls/known_fields.h"
#include "troupe/actors/registry.h"
#include "troupe/rpc/status.h"

namespace troupe {

CallFingerprint KeyedEffects::Fingerprint(const CallHeader& call, const Payload& params) const {
  const ActorType* const type = worker_.registry().Find(call.actor.type);
  const MethodInfo* const method =
      type == nullptr ? nullptr : type->FindMethod(call.interface_id, call.method_id);
  const bool has_schema = method != nullptr && method->params != nullptr;
  return {call.interface_id, call.method_id, params,
          has_schema ? std::optional(method->params->schema()) : std::nullopt};
}

bool KeyedEffects::Admit(InboundCall& call) {
  const CallHeader& header = call.header();
  const auto& by = std::get<ActorCall>(header.id);
  const Id128 name = InboundId(header);
  if (open_.try_emplace(name, by.letter).first->second != by.letter) {
    call.Finish(Moved{0, "the same call, from before its caller lost its state, has not ended"});
    return false;
  }
  // A caller that was not lost has kept its key. So that has expired, and now names a new call.
  const HeldLetter* const stored = clients_.FindEffect(name);
  if (stored == nullptr || stored->note<StoredNote>().lineage == by.key.lineage()) return true;

  const StoredNote note = stored->note<StoredNote>();
  const std::string what =
      absl::StrCat("a call of ", worker_.NameOf(by.caller), " to ", worker_.NameOf(header.actor));
  if (!Fingerprint(header, call.params()).Matches(note.lane_or_checksum)) {
    call.Finish(Failed(absl::StrCat("StateLost: ", what,
                                    " is not repeated: it was made under the same idempotency key "
                                    "before a loss of state, but with other arguments"),
                       ErrorCode::kStateLost));
    return false;
  }
  by.letter->has_run = true;
  call.Finish(note.outcome == Ending::kGone ? CallOutcome(ResultGone(what))
                                            : DecodeOutcome(note.outcome, stored->params()));
  return false;
}

void KeyedEffects::Reopen(const InboundCall& call) {
  open_[InboundId(call.header())] = LetterOf(call.header().id);
}

void KeyedEffects::OnDone(const HeldLetter& letter, const CallOutcome& outcome, bool has_effects) {
  const CallHeader header = HeaderOf(letter);
  const Id128 name = InboundId(header);
  const auto found = open_.find(name);
  if (found == open_.end() || found->second != &letter) return;
  open_.erase(found);
  // An awaited call that has failed without an effect has left no trace, and may run again. A
  // one-way call that has failed is a dead letter, which an operator may retry.
  if (!letter.has_run || (!letter.told() && outcome.results() == nullptr && !has_effects)) return;
  const uint64_t checksum = Fingerprint(header, letter.params()).value();
  if (letter.told()) return clients_.StoreEffect(name, header, checksum, EmptyResults());
  clients_.StoreEffect(name, header, checksum, outcome);
}

}  // namespace troupe
