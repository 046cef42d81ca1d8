// Turn: a running turn that may change its actor. An actor has at most one such turn.
// TurnFrame: the data that this turn needs once it waits or makes a step, which most turns never
// do.
//
// Used on one event loop only. The Activation owns the turn, and its other members and the actor's
// parts find it in KeptState::turn.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/actor_timers.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/method_context.h"
#include "troupe/actors/channels/journal.h"
#include "troupe/actors/channels/letter.h"
#include "troupe/actors/rows.h"
#include "troupe/actors/send_options.h"

namespace troupe {

enum class TurnKind : uint8_t {
  kCall,
  kErase,  // An erasure from outside, which runs none of the actor's code.
  kActivate,
  kDeactivate,
  kTimer,
  kPart  // A turn that a part has started, such as a reminder (actor_part.h).
};

struct TurnFrame : Recycled {
  // For the run `id` of the actor `self`. `callers` are the actors that wait for this run.
  TurnFrame(const ActorId& self, Id128 id, const CallChain& callers);

  const Id128 inbound;  // The id of the run. The ids of its steps are derived from it.
  // The actors that wait for this method, the first caller first. The running actor itself is last.
  CallChain chain;
  // Not 0 if a one-way call waits for this turn, directly or through other calls. The value is the
  // Congestion::Place of that call's method, which is slowed down if the turn feeds a congestion.
  uint64_t relay = 0;
  // How many calls the running method has made so far to each method of each callee.
  RecycledMap<std::tuple<ActorId, uint64_t, uint16_t>, uint64_t> ordinals = {};

  // The direct reads that the run has made before it had a journal. They enter the journal when
  // that is created, which most runs never need.
  struct EarlyRead {
    ActorId callee;
    uint64_t interface_id;
    uint16_t method_id;
    Payload params;
    Payload results;
    capnp::StructSchema (*params_schema)();
  };
  RecycledList<EarlyRead> early_reads = {};

  // Numbers the run's next call to this method of `callee` (docs/channels.md C11). A replay gets
  // the same numbers, even if it makes more or fewer calls to other callees.
  Id128 TakeStep(const ActorId& callee, uint64_t interface_id, uint16_t method_id);
  // The id of a step is unique only together with its callee. This function returns one that is
  // unique by itself, as an idempotency key for Fetch() must be.
  Id128 TakeId(const ActorId& callee, uint64_t interface_id, uint16_t method_id);

 private:
  uint64_t TakeOrdinal(const ActorId& callee, uint64_t interface_id, uint16_t method_id);
};

// Members are destroyed in reverse order, so `running`, which holds the user's code, ends before
// the call and the work that this code uses.
struct Turn : Recycled {
  Turn(TurnKind kind, UserCode code, absl::Time deadline)
      : kind(kind), code(std::move(code)), deadline(deadline) {}

  const TurnKind kind;
  uint64_t number = 0;  // No other turn of the actor has the same.
  UserCode code;        // Is blamed for a crash in the turn, also in Save() at its end.
  // The turn passes these two on to the calls that it makes.
  const absl::Time deadline;
  CallMetadata metadata;
  const TaskGroup tasks = TaskGroup::Begin();
  std::unique_ptr<TurnFrame> frame;        // Null until KeptState::Frame() is called.
  absl::InlinedVector<Letter, 1> letters;  // The turn's one-way calls.
  size_t letter_bytes = 0;
  std::shared_ptr<Journal> journal;     // Null until a run has a step.
  std::optional<absl::Time> early_now;  // The time that the run has seen before it had a journal.

  bool unattended = false;  // No client waits for the turn.
  // troupe has refused something in the turn. So if the turn ends with a temporary error, it counts
  // as refused, and its code is not at fault.
  bool may_be_refused = false;
  bool met_congestion = false;  // It has told a congested actor or channel.
  bool met_flood = false;       // It has told a flooded actor, which it may do only once.
  bool tentative = false;       // The call has a claim, so it may be undone after its end.
  bool erases = false;          // Erase() was called.
  bool deactivates = false;     // Deactivate() was called.
  TableId part = 0;             // The table of the part that has started the turn, or 0.
  std::string note;             // See PartTurn.

  // Used in turns that run a call. `call` is null in other turns, and after Activation::Stop().
  kj::Own<InboundCall> call;
  std::optional<MethodContext> context;

  // Used in turns that no call has started, such as the turn of a timer.
  kj::Function<kj::Promise<void>()> work;
  kj::Own<ActorTimer::Entry> timer;

  // The encoded state before the turn. If it is not set, KeptState::state is that state.
  std::optional<std::string> state_before;
  absl::Time seen = absl::InfiniteFuture();  // When Activation::Look() first saw the turn.
  bool waits = false;  // True if `running` is set. A method that never waits needs no promise.
  Continuation running = {};
  kj::Own<void> counted;  // Set while the run counts among the worker's WaitingRuns.
  bool dropped = false;   // An operator or an erasure has ended it, so it leaves no dead letter.
  bool is_replay = false;
};

}  // namespace troupe
