// LocalShard: one replica of one shard on its worker. Contains the ShardReplica, which keeps the
// replica in sync with the other replicas. While this replica is the primary, also contains the
// activations of the shard's actors.
//
// Passes cluster maps, messages and the time to the ShardReplica, and does what the ShardReplica
// asks for. Admits calls, or *parks* them while the shard moves to another primary. Keeps each
// answer until the ShardReplica says that it may be sent. Its other members are:
//   Activations         the actors that are active
//   ShardChannels       the messages from and to other shards, and the calls of clients
//   ShardStorage        the disk, and which actors are in memory
//   Waker               activates the actors for which no caller waits
//   NewerProgramSearch  finds a primary for actors that need a newer program
//
// Used on one event loop only.
#pragma once

#include <deque>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "troupe/actors/activation/activation.h"
#include "troupe/actors/calls/long_turn.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/replication/shard_replica.h"
#include "troupe/actors/shard/activations.h"
#include "troupe/actors/shard/call_rights.h"
#include "troupe/actors/shard/newer_program.h"
#include "troupe/actors/shard/shard_channels.h"
#include "troupe/actors/shard/shard_storage.h"
#include "troupe/actors/shard/waker.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/log_throttle.h"

namespace troupe {

class LocalShard final : private ActorSource,
                         private ShardChannels::Shard,
                         private ShardStorage::Owner,
                         private Waker::Owner {
 public:
  // What a replica can ask of its worker. The worker outlives the replica.
  class Owner : public ActivationWorker, public ShardChannels::Owner {
   public:
    using ActivationWorker::ActivationWorker;

    virtual void Send(const ReplicaEffects::Outgoing& outgoing) = 0;
    // Sends a command that changes the cluster map to the coordinator. The ShardReplica retries the
    // command until the cluster map shows the result.
    virtual void Propose(Command command) = 0;
    // Checks that this replica is still the primary, by having a majority of the voters confirm the
    // newest cluster map (P4.2). The worker reports the result by calling the shard's OnConfirmed()
    // with `id` and the confirmed map.
    virtual void ConfirmRead(ShardId shard, uint64_t id) = 0;
    // Makes the worker call EndLoopTurn() at the end of this turn of the event loop.
    virtual void Touch(ShardId shard) = 0;
    // Makes an idle worker call Tick() and CheckDeadlines() at the full rate again.
    virtual void Wake() = 0;
    // Makes the worker's next tick visit the replica, because NextWork() may have become earlier.
    virtual void MarkDue(ShardId shard) = 0;
    // Counts the call, and measures the time until its answer, for `troupe status`.
    virtual void Measure(InboundCall& call, absl::Time now) = 0;
    virtual ShardDisk& disk() = 0;
    virtual const OpenWakes& open_wakes() const = 0;  // Of all shards of the worker.
    // Offers the call to what `module` has added to the worker. Sets `call` to null if it is taken.
    virtual void OnShardCall(const Module& module, LocalShard& shard,
                             kj::Own<InboundCall>& call) = 0;
    // An operator may be watching the calls of an actor. Trace() then wraps each of these calls,
    // so none of them may be a direct call. Trace() leaves the calls of other actors as they are.
    virtual bool Traces(const ActorId& actor) const = 0;
    virtual void Trace(kj::Own<InboundCall>& call) = 0;

   protected:
    ~Owner() = default;
  };

  // A durable replica first reads its data from the disk. Until this is done, it ignores messages
  // and sends none.
  LocalShard(Host& host, const Registry& registry, Owner& owner, ShardId shard, ReplicaId self,
             const ReplicaOptions& options);
  ~LocalShard() noexcept override;

  // `before` is the previous map if it has the same nodes and shard sets, or else null.
  void OnMap(const ClusterState& map, const ClusterState* before = nullptr);
  // ShardReplica explains these four. The first two must not be called while restoring().
  void OnMessage(absl::Time now, ReplicaId from, const ReplicaMessage& message);
  bool OnBatch(absl::Time now, const Batch& batch);
  void OnReceipt(absl::Time now, ReplicaId from, const Receipt& receipt);
  bool CollectFor(absl::Time now, Rounds& rounds, size_t learner_bytes);
  void OnConfirmed(uint64_t id, const ClusterState& map);  // See Owner::ConfirmRead().
  // Called while this replica serves, when the bugs of one of its actors have changed (P8.4).
  void OnQuarantine(const ActorId& actor);
  // Tells the replica that `peer` has not answered for the time `silence`. The replica reacts at
  // the next tick: see ShardReplica::OnPeerSilent().
  void OnPeerSilent(absl::Time now, ReplicaId peer, absl::Duration silence);
  void OnWritten(absl::Time now, uint64_t number) { storage_.OnWritten(now, number); }
  void Checkpoint(absl::Time now) { storage_.Checkpoint(now); }
  // `no_room` is true if the disk of this node is full.
  void SetNoRoom(absl::Time now, bool no_room);
  // `stalled` is the total time for which the event loop has been blocked.
  void Tick(absl::Time now, absl::Duration stalled);
  // Like Tick(), but `replica_` does its regular work even if its next deadline has not passed yet.
  void TickNow(absl::Time now, absl::Duration stalled);
  void EndLoopTurn(absl::Time now);
  void CheckDeadlines(absl::Time now);  // Ends late calls and idle activations.
  // Returns the time at which Tick() or CheckDeadlines() next has work. Until then, the worker
  // calls them only once per second. If earlier work comes up, this object tells the worker by
  // MarkDue(). It also calls Wake() if that work is due before an idle worker would wake up by
  // itself (Ticker::kRestMax).
  absl::Time NextWork(absl::Time now) const;

  // Takes a call to an actor of this shard. The call is answered now or later.
  void Deliver(absl::Time now, kj::Own<InboundCall> call);

  bool runs_actors() const { return runs_actors_; }  // True for a primary that serves.
  // Must be called only if runs_actors().
  ShardChannels& channels() { return channels_ != nullptr ? *channels_ : MakeChannels(); }
  void DeliverLetters() {
    if (channels_ != nullptr) channels_->Deliver();
  }
  void AddDeadLetters(Tally& out) const {
    if (channels_ == nullptr) return;
    const DeadLetters& dead = channels_->dead_letters();
    out.Add(dead.size(), [&dead] { return dead.DescribeOne(); });
  }
  using ActivationShard::cluster_is_held;
  using ActivationShard::failing_work;
  std::string WhyLettersWait() const { return channels_ == nullptr ? "" : channels_->trouble(); }
  // Begins to hand the shard over to the in-sync replica `to`. Returns false if this is not
  // possible now.
  bool BeginMove(ReplicaId to);

  bool restoring() const { return storage_.restoring(); }  // True while it reads its disk.
  // True during `troupe restore`. The shard then runs only the methods with the flag
  // FrameworkMethod::kWhileClosed, and no actors (modules/ops/README.md P6.33).
  bool closed() const { return !restore_note_.empty(); }
  bool takes_calls() const override { return !closed() && !storage_.starting(); }
  // True if this replica has led although it lacked confirmed changes (P3.27).
  bool lost_calls() const { return lost_calls_; }
  ShardReplica& replica() { return replica_; }
  const ShardReplica& replica() const { return replica_; }
  // Lets the replica take a step, and does what it asks for.
  void Do(absl::FunctionRef<void(ReplicaEffects&)> step) override;
  size_t stored_actors() const { return storage_.CountActors(); }
  const Activations& activations() const { return activations_; }
  // Returns for how long this primary has sent no answer although calls wait, or has not begun to
  // serve. Returns zero if the primary answers calls normally.
  absl::Duration StalledFor(absl::Time now) const;
  // Replaces `longest` if a call to this shard has waited longer. Returns how many one-way calls
  // wait.
  size_t NoteWaits(absl::Time now, LongestWait& longest) const;

  // ---- For the modules that work on whole shards

  // Closes the shard, or opens it if `note` is empty. The note says which restore is under way.
  // Answers `call` when the replicas have the note.
  void WriteRestoreNote(std::string note, kj::Own<InboundCall> call);
  const std::string& restore_note() const { return restore_note_; }
  std::string WhyClosed() const;
  bool MayChange() const override;
  absl::Time WallNow() const { return owner_.WallNow(); }
  // Calls `then` when the actor is active, perhaps at once. Logs an error instead if its type is
  // not hosted here.
  void Activate(const ActorId& actor, kj::Function<void(Activation&)> then) override;
  bool IsInUse(ActorView actor) const { return storage_.IsInUse(actor); }
  // Ends the actor's activation if it is idle. Returns true if the actor was in use, whether or not
  // it still is.
  bool Deactivate(const ActorId& actor);
  void Read(DiskRead read, kj::Function<void(const ActorId& end)> then) override {
    storage_.cold().Read(std::move(read), kj::mv(then));
  }
  void ReadSnapshot(DiskRead read, kj::Function<void(const ReadImages&)> then) {
    storage_.cold().ReadImagesOf(std::move(read), kj::mv(then));
  }
  // Changes an actor that is not active, or a row. Null erases it.
  void Store(const ActorId& actor, const StoredActor* stored);
  // Answers `call` when the replicas have all changes that the shard has made so far.
  void AnswerWhenSafe(kj::Own<InboundCall> call, Payload results);
  // Answers a call that has just read the store, up to the version `newest`, when that is safe.
  void AnswerRead(kj::Own<InboundCall> call, Payload results, Version newest);
  void SendBack(InboundCall& call, std::string why);  // The caller sends the call again.
  std::string WhyNoMemory(MemoryLevel level) const override;
  void ForgetDeadline();  // Call it when replica() may need its next tick earlier.

 private:
  // Implements ActorSource.
  void TakeChanges(uint64_t batch, ActorSource::Take take) override;
  size_t ChangedBytes() const override {
    return next_batch.bytes + (channels_ == nullptr ? 0 : channels_->fresh_bytes());
  }
  bool Busy() const override;
  bool HasTurnSince(absl::Time time) const override { return activations_.AnyTurnSince(time); }
  // Implements ShardStorage::Owner.
  void OnRestored() override { OnMap(owner_.map()); }
  void OnDiskDone() override;
  void OnLoadedAfterAll(const ActorId& actor) override;
  // Implements Waker::Owner.
  void OnWakeEnded() override {
    if (channels_ != nullptr) owner_.DeliverSoon(shard_);
  }
  // Implements ShardChannels::Shard.
  void OnEarlierTick() override {
    owner_.MarkDue(shard_);
    owner_.Wake();
  }
  bool AdmitsLetters(LaneKind kind) const override;
  bool MayTell(ActorView target) const override { return waker_.MayWakeForLetter(target); }
  bool DeliverLetter(kj::Own<InboundCall>& call) override;

  // Implements Activation::Shard.
  void Post(Letter letter) override {
    if (runs_actors_) channels().Post(std::move(letter));
  }
  Journals& journals() override { return channels().journals(); }
  void StoreOutcome(const CallHeader& call, const CallOutcome& outcome,
                    absl::Duration idempotency_ttl) override {
    channels().StoreOutcome(call, outcome, idempotency_ttl);
  }
  kj::Own<InboundCall> Reopen(const BegunTurn& cut) override { return channels().Reopen(cut); }
  void KeepDeadLetter(DeadLetter dead) override { channels().KeepDeadLetter(std::move(dead)); }
  bool HasDeadLetters(const ActorId& actor) const override {
    return channels_ != nullptr && channels_->dead_letters().HasAnyOf(actor);
  }
  void EraseDeadLetters(const ActorId& actor) override {
    if (HasDeadLetters(actor)) channels_->EraseDeadLetters(actor);
  }
  ActivationWorker& worker() override { return owner_; }
  ShardId shard_id() const override { return shard_; }
  uint64_t lineage() const override { return replica_.view().entry.lineage; }
  Epoch epoch() const override { return replica_.epoch(); }
  const ActorStore& store() const override { return replica_.store(); }
  Host& host() override { return host_; }
  uint64_t AskForBatch() override;
  bool IsSafe(SafePoint needed) const override { return Safe().Covers(needed); }
  void Hold(SafePoint needed, HeldAnswers::Done done) override;
  bool moving() const override { return !admitting_; }
  bool TurnsNeed(const Mailbox& mailbox) const override;
  Activation* FindActive(ActorView actor) override;
  bool AdmitsAtOnce(absl::Time now, const MethodInfo& method) override;
  InboundCall::Answer OpenNewestAsk(CallHeader& call) override {
    return channels().deliveries().OpenNewest(call);
  }
  bool Has(const ActorId& actor) const override;
  bool IsReadOnly(const CallHeader& header) const override;
  ReadTicket StartRead() override;
  std::string WhyNoRoom() const override {
    return storage_.durable() ? replica_.WhyNoRoom() : std::string();
  }
  uint64_t SmallestBudgetBytes() const override;
  const UnloadedActor* FindUnloaded(const ActorId& actor) const override {
    return storage_.cold().FindUnloaded(actor);
  }
  void LookAfter(Activation& activation) override {
    activations_.LookAfter(activation);
    owner_.MarkDue(shard_);
    owner_.Wake();
  }
  void Retire(Activation& activation) override;
  void WakeAt(const ActorId& actor, absl::Time due) override {
    waker_.WakeAt(actor, due);
    owner_.MarkDue(shard_);
  }
  size_t AllowWakes() override { return waker_.Allow(); }
  void OnWakeRefused() override { waker_.OnRefused(); }
  void OnSuspended(const ActorId& actor, bool suspended) override {
    activations_.SetSuspended(actor, suspended);
  }
  void SeekNewerProgram(uint64_t type) override;
  void OnErased(const ActorId& actor) override;
  ShardPart* PartOf(TableId table) override;
  void Nudge(const ActorId& actor) override;

  ShardChannels& MakeChannels();
  std::string WhyDisksAreLow() const;
  SafePoint Safe() const;
  void MoveToNewerProgram(absl::Time now);

  void Perform(ReplicaEffects& effects);
  void ReleaseAnswers();
  void OnServing(ServingChange change);
  void OnSetBack(ReplicaId id);
  void LogMoveGivenUp();
  void OnReleased();
  void StartServing();
  void StartActors();
  void StartLoaded();
  void StopServing();

  const ActorType* FindHosted(const ActorId& actor) const;
  // The actor's entries must be in the store.
  Activation& Activate(const ActorId& id, const ActorType& type);

  // The path of a call, in order.
  kj::Own<InboundCall> Unwrap(kj::Own<InboundCall> call);
  bool Forbids(kj::Own<InboundCall>& call);
  bool FindMethod(InboundCall& call, const ActorType* type) const;
  bool Awaited(const InboundCall& call) const;
  bool HoldsUpAMove(const InboundCall& call) const;
  bool RunsWhileClosed(const CallHeader& header) const;
  std::string WhyParked(const InboundCall& call, absl::Time now) const;
  void Unpark();
  void Take(absl::Time now, kj::Own<InboundCall> call, const ActorType& type);
  void Give(absl::Time now, kj::Own<InboundCall> call, const ActorType& type);
  void Give(absl::Time now, kj::Own<InboundCall> call, Activation& callee);
  void GiveWhenLoaded(kj::Own<InboundCall> call);
  bool ListsRowsFirst(kj::Own<InboundCall>& erasure);
  void RunInShard(kj::Own<InboundCall> call);
  void GiveToModule(kj::Own<InboundCall> call);
  void Unsuspend(kj::Own<InboundCall> call);

  Host& host_;
  const Registry& registry_;
  const CallRights rights_{registry_};
  Owner& owner_;
  const ShardId shard_;
  const ReplicaId self_;
  ShardReplica replica_;
  // When `replica_` next needs a Tick(). InfinitePast if this time is not known, and `replica_`
  // must be asked for it.
  absl::Time deadline_ = absl::InfinitePast();
  bool runs_actors_ = false;
  // Null until the shard has calls. Declared before the members that hold calls, which use it.
  std::unique_ptr<ShardChannels> channels_;
  Activations activations_;
  ShardStorage storage_;

  // Answers to calls, and calls that actors make. They wait here until all in-sync replicas have
  // the changes on which they depend.
  struct {
    HeldAnswers waiting;
    Epoch epoch = 0;     // The epoch in which this replica serves, or 0.
    bool leads = false;  // The map says that this replica is the primary.
    // When this primary last sent an answer, or had none to send. To save reading the clock for
    // each answer, it is set to InfiniteFuture, and the next tick replaces that by its own time.
    absl::Time went_on = absl::InfinitePast();
  } answers_;

  bool lost_calls_ = false;
  NewerProgramSearch newer_program_;
  bool admitting_ = false;  // Calls may run. False while the shard moves.
  // Calls that wait while the shard moves to another primary, and later calls that must not
  // overtake them.
  struct {
    std::deque<kj::Own<InboundCall>> calls;
    absl::Time since = absl::InfiniteFuture();
    bool emptying = false;  // Unpark() is running.
    std::set<ActorId> due;  // Actors that have ended during the move, but want to wake at once.
    // The end of a grace period at the start of a move to another node. Until then, calls from
    // actors still run, while new calls from clients already wait.
    absl::Time yields_until = absl::InfinitePast();
    LogThrottle give_ups{1, absl::Seconds(10)};  // For the log line about a move that is given up.
  } parked_;

  Waker waker_;
  std::string restore_note_;                                           // Empty unless closed.
  std::vector<std::pair<TableId, std::shared_ptr<ShardPart>>> parts_;  // While actors run.
};

}  // namespace troupe
