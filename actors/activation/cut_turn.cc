#include "troupe/actors/activation/cut_turn.h"
#include "troupe/actors/channels/journals.h"

#include <utility>

namespace troupe {

void NoteBegunTurn(const ActorSelf& self, KeptState& kept, const InboundCall* call) {
  if (std::exchange(kept.turn->noted, true)) return;
  if (self.mutations.begun_outside_batch || kept.begun != nullptr) return;
  auto begun = std::allocate_shared<BegunTurn>(Recycler<char>());
  const TurnKind kind = kept.turn->kind;
  if (kind == TurnKind::kPart) {
    begun->kind = BegunTurn::Kind::kPart;
    begun->table = kept.turn->part;
    begun->note = kept.turn->note;
  } else if (kind == TurnKind::kCall && call != nullptr) {
    const bool letter = IsLetter(call->header().id);
    begun->kind = letter ? BegunTurn::Kind::kLetter : BegunTurn::Kind::kCall;
    begun->header = call->header();
    begun->header.sending.ended.clear();
    if (letter) begun->header.chain.clear();
    if (!letter) begun->params = call->params();
    begun->deadline = call->deadline();
  } else {
    return;
  }
  if (begun->bytes() > kBegunBytesMax) return;
  kept.begun = std::move(begun);
  kept.MarkDirty();
}

void ForgetBegunTurn(KeptState& kept) {
  if (kept.begun == nullptr) return;
  kept.begun = nullptr;
  kept.MarkDirty();
}

void QueueCutTurn(const ActorSelf& self, KeptState& kept, Mailbox& mailbox) {
  const BegunTurn& begun = *kept.begun;
  if (begun.kind == BegunTurn::Kind::kPart) {
    mailbox.PutWake(begun.table);
  } else if (!self.type.FindMethod(begun.header.interface_id, begun.header.method_id)) {
    // This node runs an older program, and refuses the call when it comes again.
  } else if (auto call = self.shard.Reopen(begun); call.get() != nullptr) {
    call->ExtendDeadline(self.Now() + kDeadlineDefault);  // A turn that has begun goes on (P6.7).
    mailbox.Put(kj::mv(call));
  }
  kept.begins_anew = true;
}

bool CutTurnIsNext(const KeptState& kept, const Mailbox& mailbox) {
  using Kind = BegunTurn::Kind;
  if (!kept.begins_anew || mailbox.empty()) return false;
  const auto& first = mailbox.at(0);
  if (kept.begun->kind == Kind::kPart) return first.part == kept.begun->table;
  return first.call.get() != nullptr &&
         InboundId(first.call->header()) == InboundId(kept.begun->header);
}

void StopWaitingForCutTurn(const ActorSelf& self, KeptState& kept) {
  kept.begins_anew = false;
  if (kept.open() || kept.begun == nullptr || self.stopped) return;
  // If the call comes again much later, it must not act on old reads.
  self.shard.journals().ForgetIfUndone(self.id, InboundId(kept.begun->header));
  ForgetBegunTurn(kept);
}

void ForgetCutCallIfGone(const ActorSelf& self, KeptState& kept, const Mailbox& mailbox) {
  if (!kept.begins_anew || kept.begun->kind == BegunTurn::Kind::kPart) return;
  if (!CutTurnIsNext(kept, mailbox)) StopWaitingForCutTurn(self, kept);
}

}  // namespace troupe
