// ActorParts: the parts that modules have added to one active actor (actor_part.h). Runs their
// calls between the actor's turns, keeps the actor's agenda in step with its rows, and takes and
// ends its savepoint.
//
// Used on one event loop only. An actor that uses no module has no such object.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "troupe/actors/activation/actor_self.h"
#include "troupe/actors/activation/call_answers.h"
#include "troupe/actors/activation/call_origins.h"
#include "troupe/actors/activation/cycle_finder.h"
#include "troupe/actors/activation/deep_part.h"
#include "troupe/actors/activation/kept_state.h"
#include "troupe/actors/activation/mailbox.h"
#include "troupe/actors/activation/row_limits.h"
#include "troupe/actors/calls/part_method.h"

namespace troupe {

class ActorParts final : public ActorAccess {
 public:
  class Owner {
   public:
    virtual void OnRollBack() = 0;  // The state has gone back to the savepoint.
    virtual bool Erase() = 0;       // Called between turns. Returns true if there was a state.
    virtual void ReplaceState(Row state) = 0;

   protected:
    ~Owner() = default;
  };

  using Queue = std::list<kj::Own<InboundCall>>;

  // These members of the activation are public, because a DeepPart may use them, too.
  ActorSelf& self;
  KeptState& kept;
  CallAnswers& calls;
  Mailbox& mailbox;
  CallOrigins& origins;

  ClaimWaits claim_waits;  // Valid while the actor has a savepoint.
  RowLimits row_limits;

  ActorParts(ActorSelf& self, KeptState& kept, CallAnswers& calls, Mailbox& mailbox,
             CallOrigins& origins, Owner& owner)
      : self(self), kept(kept), calls(calls), mailbox(mailbox), origins(origins), owner_(owner) {}
  ~ActorParts();
  KJ_DISALLOW_COPY(ActorParts);
  static ActorParts& Of(ActorAccess& access) {
    access.RequireNode();
    return static_cast<ActorParts&>(access);
  }

  // Reads the savepoint, and checks that the program has the modules of the actor's rows.
  void Load();
  // An actor is *unfit* if it has data that this program cannot read, or that do not fit into
  // memory. It then refuses all calls but an erasure. Returns the reason, or an empty string if the
  // actor is fit.
  const std::string& unfit() const { return unfit_; }
  void SetUnfit(const kj::Exception& why);
  // Deletes all rows that the shard knows of the actor. An erasure needs this if the actor is
  // unfit, because it then has no parts that could find their rows.
  void DeleteStoredRows();
  void SetFit() { unfit_.clear(); }
  // Makes the part if necessary. Returns null if the program has no module with this table.
  ActorPart* Find(TableId table);
  DeepPart* FindDeep(TableId table);
  ActorPart::Names NamesOf(TableId table) const;
  Holder& HolderOf(const Claim& claim) { return static_cast<Holder&>(*Find(claim.table)); }
  Holder* holder() const { return holder_; }  // Null unless there is a savepoint.
  // Shows a call to the module that decides about claims, if the call has a claim or is urgent.
  // Returns true if the module has answered it, for example because another transaction has the
  // lock.
  bool OfferToHolder(kj::Own<InboundCall>& call);
  bool busy() const;                                                 // See DeepPart::busy().
  bool HasOpenWork();                                                // See ActorPart.
  std::string FindUnknownField(const UnknownFields& unknown) const;  // See ActorPart.
  size_t CountColdRows();                                            // Of all parts.

  // ---- Calls for parts
  void Put(kj::Own<InboundCall> call);
  size_t WaitingBefore(
      const InboundCall& call) const;  // The length of the queue that it would join.
  size_t waiting() const { return urgent_.size() + others_.size(); }
  bool has_urgent() const { return !urgent_.empty(); }
  // Returns true if an erasure waits whose deadline has not passed. erases_now() also requires that
  // no savepoint holds it up.
  bool erases() const;
  bool erases_now() const { return erases() && kept.savepoint == nullptr; }
  void RunUrgent() { RunFirst(urgent_); }
  Queue TakeUrgent() { return std::exchange(urgent_, {}); }
  Queue TakeOthers() { return std::exchange(others_, {}); }
  // Runs the calls that are not urgent, unless the actor has a savepoint, and then lets each part
  // do its work.
  void BetweenTurns();

  // For a method with the flag kReplacesState. Gives the actor this encoded state, which its next
  // object loads. Throws FAILED, and changes nothing, if a run waits for its replay, or if the
  // actor cannot load the state.
  void ReplaceState(Row state) { owner_.ReplaceState(std::move(state)); }

  // ---- Waking
  // Puts an entry into the mailbox for each part that is due. Returns false if none is.
  bool PutDueWakes(absl::Time wall_now);
  // Wakes a part, and returns the turn that it wants to start, if any. `cut` is the note of an
  // interrupted turn, which the part must start again.
  std::optional<PartTurn> Wake(TableId table, std::optional<std::string_view> cut);
  // Called at the end of that turn. If it returns a failure, the turn must be undone.
  kj::Maybe<kj::Exception> OnTurnEnd(TableId table, ActorPart::Next next);
  // Called between turns, after that turn was undone. With kGoOn, the part must not start it again.
  // Returns true if the part or an erasure accounts for the failure, so that it does not count
  // against the actor.
  bool OnTurnFailed(TableId table, const kj::Exception& failure, ActorPart::Next next);

  // ---- Events for all parts
  void OnErase();
  void OnEnd(ActorEnd end, const std::string& why);
  void OnStop();
  // Updates the agenda if rows were saved since the last call, and returns true then.
  bool NoteSavedRows();

  // ---- For the Holder. The last two are called between turns.
  void TakeSavepoint(const Claim& claim, std::string note);
  void Release();
  void RollBack();

  // Implements ActorAccess.
  const ActorId& id() const override { return self.id; }
  const ActorType& type() const override { return self.type; }
  std::string Name() const override { return self.Name(); }
  absl::Time WallNow() const override { return self.worker.WallNow(); }
  uint64_t turn_number() const override {
    return kept.open() ? kept.turn->number : self.shard.next_turn++;
  }
  ActorPart& Part(TableId table, std::string_view module, std::string_view called) override;
  Rows rows(TableId table, Rows::IsSound is_sound = nullptr) override {
    return Rows(kept.Rows(), table, is_sound);
  }
  kj::Promise<Row> Fetch(TableId table, uint64_t number) override;
  void Require(Turn turn, std::string_view called) const override;
  void Commit() override;
  void StartTurn(PartTurn turn) override;
  void NoteFailing(Failing work) override {
    self.shard.failing_work.Note(WallNow(), self.id, std::move(work));
  }

 private:
  template <typename Work>
  kj::Maybe<kj::Exception> RunHook(Work work);
  bool MayRunHooks() const;
  bool ForgetColdRows();
  void ForgetColdRowsOnceSafe();
  WakeTime NextWakeOf(TableId table);
  bool UpdateAgenda();  // Returns true if the agenda has changed.
  void GiveUpTurn(TableId table);
  bool WaitsForReads(const InboundCall& call) const;
  void RunFirst(Queue& queue);
  Payload Handle(InboundCall& call);
  void EndSavepoint();
  template <typename Work>
  void ForEachDeep(Work work) const;

  Owner& owner_;
  struct Entry {
    TableId table;
    std::unique_ptr<ActorPart> part;
    // Both are asked when the part is made, so that a user's code does not run for them later.
    ActorPart::Names names = part->names();
    DeepPart* deep = part->deep();
  };
  std::vector<Entry> parts_;
  Holder* holder_ = nullptr;
  std::optional<PartTurn>* asked_turn_ = nullptr;  // Set while a part's Wake() runs.
  kj::Maybe<kj::Exception> failed_wake_;  // The error of a part's Wake(), until OnTurnEnd().
  std::string unfit_;
  Queue urgent_, others_;
};

}  // namespace troupe
