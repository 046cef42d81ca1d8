// Activation: repeats a turn that a failover has cut short (docs/protocol.md P6.21). Before a turn
// makes its first call, the copies of the shard store which turn is running. After a failover, the
// next primary runs this turn before any other. So the turn starts from the same state as the first
// time, and repeats its calls with the same arguments.
#include <utility>

#include "troupe/actors/activation/turn.h"

namespace troupe {

// Tells the copies of the shard which turn is running, so that the next primary can repeat this
// turn after a failover. Does nothing for turns that are not repeated, such as the turns of timers.
// If a method has saved a part of its changes by Persisted(), it is repeated only if it is marked
// $resumable.
void Activation::NoteBegun() {
  if (std::exchange(kept_.turn->noted, true)) return;
  if (self_.mutations.begun_outside_batch || kept_.begun != nullptr) return;
  auto begun = std::make_shared<BegunTurn>();
  const TurnKind kind = kept_.turn->kind;
  if (kind == TurnKind::kReminder) {
    begun->kind = BegunTurn::Kind::kReminder;
    begun->reminded = kept_.turn->reminder->at;
  } else if (kind == TurnKind::kNotice) {
    begun->kind = BegunTurn::Kind::kNotice;
  } else if (kind == TurnKind::kCall && turn_->call.get() != nullptr) {
    if (turn_->persisted && !self_.InfoOf(*turn_->call).resumable) return;
    begun->kind = BegunTurn::Kind::kCall;
    begun->header = turn_->call->header();
    // `local_epoch` and `predecessor` are conditions for starting the call. The call has started,
    // so clear both: they must not keep it from running again after a failover.
    begun->header.local_epoch = 0;
    if (auto* by = std::get_if<ActorCall>(&begun->header.id)) by->predecessor = {};
    begun->params = turn_->call->params();
    begun->deadline = turn_->call->deadline();
    if (begun->bytes() > kBegunBytesMax) return;
  } else {
    return;
  }
  kept_.begun = std::move(begun);
  kept_.moved.begun = true;
  kept_.Stage();
}

// Deletes the note that says which turn is running. Called when this turn has ended, or must not
// run again after a failover. The copies of the shard delete the note with the actor's next change.
void Activation::ForgetBegun() {
  if (kept_.begun == nullptr) return;
  kept_.begun = nullptr;
  kept_.moved.begun = true;
}

// Puts the turn that a failover has cut short into the mailbox, before any other entry. Another
// turn could change the state from which this turn must start.
void Activation::LoadBegun() {
  const BegunTurn& begun = *kept_.begun;
  if (begun.kind == BegunTurn::Kind::kReminder) {
    mailbox_.PutReminder();
  } else if (begun.kind == BegunTurn::Kind::kNotice) {
    mailbox_.PutNotice();
  } else {
    const auto& header = begun.header;
    calls_.Open(header.id, ArgumentHash(header.interface_id, header.method_id, begun.params));
    // The answer of this run goes to nobody. The caller sends the call again, and then gets the
    // recorded answer.
    mailbox_.Put(kj::heap<InboundCall>(header, begun.params, begun.deadline, [](CallOutcome&&) {}));
  }
  kept_.begins_anew = true;
  tasks_.add(kj::evalLater([this] {
    if (!self_.stopped) RunReady();
  }));
}

// Returns true if the turn that a failover has cut short is still first in the mailbox. Otherwise
// that turn was refused, or its deadline has passed.
bool Activation::BeginsAnew() {
  using Kind = BegunTurn::Kind;
  if (!mailbox_.empty()) {
    const auto& first = mailbox_.at(0);
    const bool waits = kept_.begun->kind == Kind::kCall
                           ? first.call.get() != nullptr &&
                                 CallBook::IsSame(first.call->header().id, kept_.begun->header.id)
                           : (kept_.begun->kind == Kind::kNotice ? first.notice : first.reminder());
    if (waits) return true;
  }
  OnBegunAnew();
  return false;
}

// Called when the turn that a failover has cut short has begun again on this node, or when that
// turn will never run again.
void Activation::OnBegunAnew() {
  kept_.begins_anew = false;
  if (turn_ != nullptr || kept_.begun == nullptr || self_.stopped) return;
  ForgetBegun();
  kept_.MarkDirty();
}

}  // namespace troupe
