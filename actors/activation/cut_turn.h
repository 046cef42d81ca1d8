// Repeats a turn that a failover has cut short (docs/protocol.md P6.21).
//
// Before a turn makes its first call, the copies of the shard store which turn is running. After a
// failover, the next primary runs this turn before any other. So the turn starts from the same
// state as the first time, and repeats its calls with the same arguments. For one event loop only.
#pragma once

#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/activation/mailbox.h"

namespace troupe {

// ---- At the primary on which the turn begins

// Tells the copies of the shard which turn is running. `call` is the call that the turn runs, or
// null if it runs none. Does nothing for turns that are not repeated, such as the turns of timers.
void NoteBegunTurn(const ActorSelf& self, KeptState& kept, const InboundCall* call);
// Deletes the note that says which turn is running. Called when this turn has ended.
void ForgetBegunTurn(KeptState& kept);

// ---- At the next primary

// Puts the turn that was cut short into the mailbox, which must be empty. Another turn could change
// the state from which this turn must start.
void QueueCutTurn(const ActorSelf& self, KeptState& kept, Mailbox& mailbox);
// Returns true if the turn that was cut short is still first in the mailbox. Otherwise that turn
// was refused.
bool CutTurnIsNext(const KeptState& kept, const Mailbox& mailbox);
// Called when the turn that was cut short has begun again, or will never run again.
void StopWaitingForCutTurn(const ActorSelf& self, KeptState& kept);
// Stops waiting if that turn runs a call which has left the mailbox, so that no later activation
// finds its note. The turn of a part is still awaited, because the part is woken again.
void ForgetCutCallIfGone(const ActorSelf& self, KeptState& kept, const Mailbox& mailbox);

}  // namespace troupe
