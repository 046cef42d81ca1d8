// KeptState: the data of an actor that are replicated to the replicas of its shard, and the turn
// that is changing these data now.
//
// Used on one event loop only. Turns change these data directly. If a turn succeeds, its changes go
// to the replicas with the next batch. If it fails, its changes are undone (docs/protocol.md P6.8).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/savepoint.h"
#include "troupe/actors/channels/journals.h"
#include "troupe/actors/channels/letter.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/state/actor_books.h"

namespace troupe {

enum class TurnKind : uint8_t {
  kCall,
  kErase,
  kActivate,
  kDeactivate,
  kTimer,
  kPart  // A turn that a part has started (actor_part.h).
};

// What a running method passes on to the calls that it makes.
struct TurnFrame {
  // Names the run, whose steps are named after it.
  Id128 inbound;
  // The actors that wait for this method, the first caller first. The running actor itself is last.
  CallChain chain;
  absl::Time deadline;
  CallMetadata metadata = {};
  uint64_t relay = 0;  // See ActorCall::relay.
  // How many calls the running method has made so far to each method of each callee.
  RecycledMap<std::tuple<ActorId, uint64_t, uint16_t>, uint64_t> ordinals = {};

  // What the run has learned before it had a journal. Most runs never need one.
  std::optional<absl::Time> early_now = std::nullopt;
  struct EarlyRead {
    ActorId callee;
    uint64_t interface_id;
    uint16_t method_id;
    Payload params;
    Payload results;
  };
  RecycledList<EarlyRead> early_reads = {};

  // Numbers the run's next call to this method of `callee` (docs/channels.md C11). A replay gets
  // the same numbers, even if it makes more or fewer calls to other callees.
  Id128 TakeStep(const ActorId& callee, uint64_t interface_id, uint16_t method_id);
  // Like TakeStep(), but the id is unique by itself, as a key for Fetch() must be.
  Id128 TakeId(const ActorId& callee, uint64_t interface_id, uint16_t method_id);
  // Sets `inbound` and `chain` for the call `id` to the actor `self`. `callers` are the actors that
  // are waiting for this call.
  void Identify(const ActorId& self, Id128 id, const CallChain& callers);
};

class KeptState {
 public:
  explicit KeptState(ActorSelf& self);
  KJ_DISALLOW_COPY(KeptState);

  void Load(const StoredActor& stored);  // Throws FAILED if its books are malformed.

  struct OpenTurn;
  void GoBack(OpenTurn& failed);
  // Deletes the state and the rows.
  void Erase();
  // Saves the rows that the running turn has written. Throws FAILED if the savepoint has no room.
  void SaveRows();
  // Called when the changes of `saved` stay. Posts its letters, or holds them back in the
  // savepoint. Returns true if it has made one-way calls or changed rows.
  bool NoteMoved(OpenTurn& saved);

  // A running turn that may change the actor. An actor has at most one such turn.
  struct OpenTurn {
    OpenTurn(TurnKind kind, UserCode code) : kind(kind), code(std::move(code)) {}

    const TurnKind kind;
    uint64_t number = 0;
    UserCode code;  // Is also to blame for Save() at the end of the turn.
    // `frame.inbound` and `frame.chain` are computed on first use, so read them only through
    // KeptState::Frame(). Until then, `unread_call` points to the call from which they are
    // computed.
    TurnFrame frame;
    const CallHeader* unread_call = nullptr;
    // Set instead of `unread_call` for a direct call, until its method returns or waits.
    DirectCall* direct = nullptr;
    absl::InlinedVector<Letter, 1> letters;  // The turn's one-way calls.
    size_t letter_bytes = 0;
    std::shared_ptr<Journal> journal;  // Null until a run has a step.
    bool unattended = false;           // No client waits for the turn.
    // If the turn fails with OVERLOADED, troupe has refused it, and its code is not at fault.
    bool may_be_refused = false;
    bool met_congestion = false;
    bool met_flood = false;
    bool tentative = false;    // The call has a claim, so it may be undone after its end.
    bool erases = false;       // Erase() was called.
    bool deactivates = false;  // Deactivate() was called.
    TableId part = 0;          // The table of the part that has started the turn, or 0.
    std::string note;          // See PartTurn.
  };
  OpenTurn* turn = nullptr;
  bool open() const { return turn != nullptr; }
  // Returns the frame of the running turn. Calculates the id and the chain of the turn when they
  // are first needed, because most turns make no calls.
  TurnFrame& Frame();
  size_t reads = 0;  // How many $readOnly methods run now.
  // Returns true in a call, one-way call, reminder or notice, which a failover would replay. Only
  // such a turn may have effects.
  bool in_run() const {
    return open() && !turn->tentative &&
           (turn->kind == TurnKind::kCall || turn->kind == TurnKind::kPart);
  }
  bool has_effects() const { return open() && turn->journal && turn->journal->has_effects(); }
  // For a module's method that is about to throw OVERLOADED, because it has no room for now. A
  // caller that must not fail is then made to wait, as it is for a full mailbox.
  void RefuseTurn() { turn->may_be_refused = true; }

  // Throw FAILED if the actor may not call the framework function `called` now. RequireTurn()
  // throws if no turn is running, RequireTurnThatGoesOn() also in OnDeactivate(),
  // RequireFinal() if the turn is tentative, and RequireRun() unless in_run().
  void RequireRun(std::string_view called) const;
  void RequireTurn(std::string_view called) const;
  void RequireTurnThatGoesOn(std::string_view called) const;
  void RequireFinal(std::string_view called) const;

  enum class Pacing : uint8_t {
    kByCongestion,
    kByCaller,  // The caller limits its unfinished calls itself, so no congestion refuses them.
  };
  // Tells a call of the user's code, as a part of the running turn. Throws FAILED if it is wrong or
  // too large, and OVERLOADED if it is new work for a congested place (docs/channels.md C5).
  void Tell(const ActorId& target, uint64_t interface_id, uint16_t method_id, const Payload& params,
            const CallMetadata& metadata, std::string_view reply_note = {},
            Pacing pacing = Pacing::kByCongestion);
  // Judges a call of the running turn as Tell() does: throws OVERLOADED if it is new work for a
  // congested place.
  void CheckCongestion(const ActorId& target, uint16_t method_id);
  // Tells a call to a part of `target`. It cannot fail. Between turns, nothing undoes it.
  void TellPart(const ActorId& target, uint16_t method_id, const Payload& params);
  void Post(Letter letter);
  // Returns true if earlier runs of this turn's method have told a congested actor after an effect,
  // and if the turn is one that Tell() would refuse for that.
  bool FeedsCongestion() const;
  // Returns true if an untrusted caller may have chosen the callee, and it seems to lack the
  // method.
  bool MayBeFalseRef(const CallHeader& call) const;
  // Returns an id for a turn that no call has started. The id differs from the ids of all calls and
  // of all earlier turns.
  Id128 OwnTurnId() const;

  const ActorId& id() const { return self_.id; }
  void MarkDirty();  // Puts all that is saved into the next batch, as it is when that is made.
  void Stage();      // Fixes that now, because the activation ends or saves something too early.
  ActorChange TakeChange();  // For NextBatch.
  // Returns what must be safe before anything leaves that depends on the saved changes.
  SafePoint Needed(ReadTicket ticket = {}) const;
  kj::Promise<void> EarlierSafe();  // Waits for that. Rejects if the shard moves first.

  // True once the actor has made or received a local call. From then on, it may know unreplicated
  // changes of other actors (P6.24).
  bool has_local_calls = false;

  // Returns true if the call has the claim for which the savepoint was taken.
  bool IsOfSavepoint(const InboundCall& call) const {
    const auto& claim = call.header().claim;
    return savepoint != nullptr && claim != nullptr && claim->id == savepoint->claim;
  }
  bool wakes_at_once() const { return agenda != nullptr && agenda->wake.at_once(); }
  bool has_unsaved_rows() const { return rows != nullptr && !rows->unsaved().empty(); }
  ActorRows& Rows();  // Makes `rows` if it is null.

  SharedBegun begun;                     // The unfinished run, if the replicas know of it, or null.
  SharedAgenda agenda;                   // According to the saved rows. May be null.
  std::unique_ptr<ActorRows> rows;       // Null while the actor uses no module.
  std::unique_ptr<Savepoint> savepoint;  // Null unless the actor has tentative changes.
  // The state as the actor's Save() wrote it. The pointer is never null. The string is empty if the
  // actor has no state yet.
  std::shared_ptr<const std::string> state;
  bool was_dated = false;  // The loaded books had a time of use (P6.31).

  bool state_changed = false;  // Since the last batch.
  uint64_t batch = 1;          // Has the actor's last change. 1 if that is of an earlier epoch.

 private:
  Congestion::Place PlaceOfMethod(uint64_t actor_or_type) const;
  void AddToTurn(Letter letter);

  ActorSelf& self_;
  size_t dirty_bytes_ = 0;  // What the actor counts for in the next batch. 0 if it is not listed.
  size_t dirty_index_ = 0;
};

}  // namespace troupe
