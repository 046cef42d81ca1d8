#include "troupe/actors/activation/cut_turn.h"

#include <utility>

namespace troupe {

void NoteBegunTurn(const ActorSelf& self, KeptState& kept, const InboundCall* call) {
  if (std::exchange(kept.turn->noted, true)) return;
  if (self.mutations.begun_outside_batch || kept.begun != nullptr) return;
  auto begun = std::make_shared<BegunTurn>();
  const TurnKind kind = kept.turn->kind;
  if (kind == TurnKind::kPart) {
    begun->kind = BegunTurn::Kind::kPart;
    begun->table = kept.turn->part;
    begun->note = kept.turn->note;
  } else if (kind == TurnKind::kCall && call != nullptr) {
    begun->kind = BegunTurn::Kind::kCall;
    begun->header = call->header();
    // `local_epoch` and `predecessor` are conditions for starting the call. The call has started,
    // so clear both: they must not keep it from running again after a failover.
    begun->header.local_epoch = 0;
    if (auto* by = std::get_if<ActorCall>(&begun->header.id)) by->predecessor = {};
    begun->params = call->params();
    begun->deadline = call->deadline();
    if (begun->bytes() > kBegunBytesMax) return;
  } else {
    return;
  }
  kept.begun = std::move(begun);
  kept.unsent.begun = true;
  kept.Stage();
}

void ForgetBegunTurn(KeptState& kept) {
  if (kept.begun == nullptr) return;
  kept.begun = nullptr;
  kept.unsent.begun = true;
}

void QueueCutTurn(KeptState& kept, CallBook& calls, Mailbox& mailbox) {
  const BegunTurn& begun = *kept.begun;
  if (begun.kind == BegunTurn::Kind::kPart) {
    mailbox.PutWake(begun.table);
  } else {
    const auto& header = begun.header;
    calls.Open(header.id, calls.HashArguments(header, begun.params));
    // The answer of this run goes to nobody. The caller sends the call again, and then gets the
    // recorded answer.
    mailbox.Put(kj::heap<InboundCall>(header, begun.params, begun.deadline, [](CallOutcome&&) {}));
  }
  kept.begins_anew = true;
}

bool CutTurnIsNext(const KeptState& kept, const Mailbox& mailbox) {
  using Kind = BegunTurn::Kind;
  if (mailbox.empty()) return false;
  const auto& first = mailbox.at(0);
  if (kept.begun->kind == Kind::kPart) return first.part == kept.begun->table;
  return first.call.get() != nullptr &&
         CallBook::IsSame(first.call->header().id, kept.begun->header.id);
}

void StopWaitingForCutTurn(const ActorSelf& self, KeptState& kept) {
  kept.begins_anew = false;
  if (kept.open() || kept.begun == nullptr || self.stopped) return;
  ForgetBegunTurn(kept);
  kept.MarkDirty();
}

}  // namespace troupe
