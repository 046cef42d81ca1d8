// KeptState: the replicated data of an active actor, and the turn that is changing these data now.
//
// The data are the actor's encoded state, the rows of its modules, and its books (the begun turn
// and the agenda). If a turn succeeds, its changes and its one-way calls go to the replicas with
// the next batch. If it fails, they are undone (docs/protocol.md P6.8).
//
// Used on one event loop only.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/savepoint.h"
#include "troupe/actors/activation/turn.h"
#include "troupe/actors/channels/journals.h"
#include "troupe/actors/channels/letter.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/replication/saved_state.h"
#include "troupe/actors/state/actor_books.h"

namespace troupe {

// Returns the text by which an operator names the saved state that a patch is made for.
std::string VersionOfState(std::string_view state);

class KeptState final : public ChangedActor {
 public:
  explicit KeptState(ActorSelf& self);

  void Load(const StoredActor& stored);  // Throws FAILED if its books are malformed.
  const ActorId& id() const override { return self_.id; }

  // ---- The running turns

  Turn* turn = nullptr;  // The running turn that may change the actor, or null.
  size_t reads = 0;      // How many $readOnly methods run now.
  bool open() const { return turn != nullptr; }
  // Returns the frame of the running turn, and makes it if necessary.
  TurnFrame& Frame() { return turn->frame != nullptr ? *turn->frame : MakeFrame(); }
  // Returns true in a call, one-way call, reminder or notice, which a failover would replay. Only
  // such a turn may have effects.
  bool in_run() const {
    return open() && !turn->tentative &&
           (turn->kind == TurnKind::kCall || turn->kind == TurnKind::kPart);
  }
  bool has_effects() const { return open() && turn->journal && turn->journal->has_effects(); }
  // A module's method calls this before it throws OVERLOADED because it has no room for now. The
  // error then counts as a refusal, so a caller that must not fail waits, as for a full mailbox.
  void RefuseTurn() { turn->may_be_refused = true; }
  // Returns an id for a turn that no call has started. The id differs from the ids of all calls and
  // of all earlier turns.
  Id128 OwnTurnId() const;

  // These throw FAILED if the actor may not call the framework function `called` now.
  void RequireTurn(std::string_view called) const;            // Needs a changing turn.
  void RequireTurnThatGoesOn(std::string_view called) const;  // Also forbids OnDeactivate().
  void RequireFinal(std::string_view called) const;           // Forbids a tentative turn.
  void RequireRun(std::string_view called) const;             // Needs in_run().

  // ---- The end of a turn

  // Saves the rows that the running turn has written. Throws FAILED if the savepoint has no room.
  void SaveRows();
  void Erase();  // Deletes the state and the rows.
  // Drops the one-way calls and unsaved rows of a turn. It has not touched `state`.
  void GoBack(Turn& failed);
  // Called after each turn has been saved or undone. Posts its letters, or holds them back in the
  // savepoint. Returns true if it has made one-way calls or changed rows.
  bool NoteMoved(Turn& saved);

  // ---- One-way calls

  enum class Pacing : uint8_t {
    kByCongestion,
    kByCaller,  // The caller limits its unfinished calls itself, so no congestion refuses them.
  };
  // Adds a one-way call of the user's code to the running turn. Throws FAILED if the call is
  // invalid or too large, and OVERLOADED if it is new work for a congested place (docs/channels.md
  // C5).
  void Tell(const ActorId& target, uint64_t interface_id, uint16_t method_id, const Payload& params,
            const CallMetadata& metadata, std::string_view reply_note = {},
            Pacing pacing = Pacing::kByCongestion);
  // Throws OVERLOADED if Tell() would refuse this call because of a congestion.
  void CheckCongestion(const ActorId& target, uint16_t method_id);
  // Makes a one-way call to a part of `target`. It is never refused. Within a turn, the call is
  // undone with that turn. Between turns, it is final.
  void TellPart(const ActorId& target, uint16_t method_id, const Payload& params);
  // Hands a letter to the shard, even within a turn. The caller must call MarkDirty().
  void Post(Letter letter);
  // Returns true if the running turn should be refused before its first effect, because earlier
  // runs of its method have told a congested actor after their effects (R3).
  bool FeedsCongestion();
  // Returns true if an untrusted caller may have chosen the callee, and the callee seems to lack
  // the method.
  bool MayBeFalseRef(const CallHeader& call) const;

  // ---- The books

  // Stores which run the open turn executes, so that the next primary can replay it (P6.21). `call`
  // is null for the turn of a part.
  void NoteBegunTurn(const InboundCall* call);
  void ForgetBegunTurn();
  // Tells the shard when it must next call Activation::Wake(). That is the time in the agenda, but
  // not before the end of the pause that follows a failure.
  void AnnounceWake();
  // For types that expire: stores when the actor was last used, if the stored time is too old.
  void UpdateLastUse();

  // ---- Changes that go to the replicas

  // Lists the actor for the next batch. The batch takes the saved data as they are when it is made,
  // so it has only the newest state.
  void MarkDirty();
  void Stage() { self_.shard.commits.Stage(*this); }
  ActorChange TakeChange() override;
  // Returns the point that must be safe before anything leaves that depends on the saved changes.
  SafePoint Needed(ReadTicket ticket = {}) const;
  kj::Promise<void> EarlierSafe();  // Waits until Needed() is safe. Rejects if the shard moves.

  // True once the actor has made or received a local call. From then on, it may know unreplicated
  // changes of other actors (P6.24).
  bool has_local_calls = false;
  bool state_changed = false;  // Since the last batch.
  uint64_t batch = 1;  // The batch with the actor's last change, or 1 if an earlier epoch has it.

  // ---- The data

  // Returns true if the call has the claim for which the savepoint was taken.
  bool IsOfSavepoint(const InboundCall& call) const {
    const auto& claim = call.header().claim;
    return savepoint != nullptr && claim != nullptr && claim->id == savepoint->claim;
  }
  bool wakes_at_once() const { return agenda != nullptr && agenda->wake.at_once(); }
  bool has_unsaved_rows() const { return rows != nullptr && !rows->unsaved().empty(); }
  ActorRows& Rows();  // Makes `rows` if it is null.
  // Returns the size of `state` without its garbage (state_editor.h). Growth is measured by this,
  // so that a turn which erases data is never refused for lack of room.
  size_t UsedStateBytes();

  SharedBegun begun;                     // The unfinished run, if the replicas know of it, or null.
  SharedAgenda agenda;                   // According to the saved rows. May be null.
  std::unique_ptr<ActorRows> rows;       // Null while the actor uses no module.
  std::unique_ptr<Savepoint> savepoint;  // Null unless the actor has tentative changes.
  SavedState state;

 private:
  TurnFrame& MakeFrame();
  Congestion::Place PlaceOfMethod(uint64_t actor_or_type) const;
  void AddToTurn(Letter letter);

  ActorSelf& self_;
  bool was_dated_ = false;  // The loaded books had a time of last use (P6.31).
};

}  // namespace troupe
