// ServingShard: runs the actors of a shard, for one epoch in which this replica is its primary.
//
// It admits calls, or *parks* them while the shard starts or moves (admission.h), and gives them to
// the activations of their actors. Its base class ActivationShard has `commits`, `cold`,
// `space` and the phase. Beside these, it has:
//   Activations         the actors that are active
//   ShardChannels       the messages from and to other shards, and the calls of clients
//   Waker               activates the actors for which no caller waits
//   NewerProgramSearch  finds a primary for actors that need a newer program
//
// Used on one event loop only.
#pragma once

#include <deque>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "troupe/actors/activation/activation.h"
#include "troupe/actors/channels/shard_channels.h"
#include "troupe/actors/shard/activations.h"
#include "troupe/actors/shard/admission.h"
#include "troupe/actors/shard/call_checks.h"
#include "troupe/actors/shard/newer_program.h"
#include "troupe/actors/shard/shard_worker.h"
#include "troupe/actors/shard/waker.h"
#include "troupe/runtime/log_throttle.h"

namespace troupe {

class ServingShard final : public ModuleShard, private ShardChannels::Owner, private Waker::Owner {
 public:
  // The references outlive this object. The replica has just begun to serve.
  ServingShard(Host& host, ShardWorker& worker, const CallChecks& checks, ShardReplica& replica,
               ShardCommits::Owner& owner);
  ~ServingShard() noexcept;
  void Start();  // Takes up the work that earlier primaries have left.
  // Drops all unsaved changes, and sends all calls back. The code of actors may still be on the
  // stack, so this object must stay until the event loop goes on.
  void Stop();

  // ---- Calls

  // Takes a call that has passed CallChecks. It is answered now or later.
  void Deliver(absl::Time now, kj::Own<InboundCall> call, const ActorType& type);
  void Forbid(kj::Own<InboundCall> call, kj::Exception why);  // Its caller lacks the right.
  void DeliverLetters() {
    if (channels_ != nullptr) channels_->Deliver();
  }
  // The channels are made when they are first needed, so that an idle shard has no work.
  ShardChannels& channels() override { return channels_ != nullptr ? *channels_ : MakeChannels(); }

  // ---- For the replica. ActorSource and ServingChange explain these.

  void TakeChanges(uint64_t batch, ActorSource::Take take);
  size_t ChangedBytes() const {
    return commits.changed_bytes() + (channels_ == nullptr ? 0 : channels_->fresh_bytes());
  }
  bool Busy() const { return phase_.starting || cold.loading() > 0 || activations_.AnyBusy(); }
  void ReleaseAnswers();  // Sends the answers and messages that have become safe.
  void OnMoveBegun();
  void OnMoveGivenUp();
  NewerProgramSearch& newer_program() { return newer_program_; }
  // Returns false while no entry may leave the store. Otherwise `cold` says which ones must stay.
  bool AllowsEviction() const;

  // ---- Maps and time

  // The first is called before the replica gets a new cluster map, and the second afterwards.
  void BeforeMap();
  void OnMap();
  void OnQuarantine(const ActorId& actor);  // The actor's bugs in the map have changed (P8.4).
  void TickActors(absl::Time now);
  void TickChannels(absl::Time now) {
    if (channels_ != nullptr) channels_->Tick(now);
  }
  void CheckDeadlines(absl::Time now);  // Ends late calls and idle activations.
  absl::Time NextWork(absl::Time now) const;

  // ---- For `troupe status`

  const Activations& activations() const { return activations_; }
  absl::Time StalledSince() const;  // Since when calls wait, while no answer has left.
  // Replaces `longest` if a call to this shard has waited longer. Returns how many one-way calls
  // wait.
  size_t NoteWaits(absl::Time now, LongestWait& longest) const;
  void AddDeadLetters(Tally& out) const;
  std::string WhyLettersWait() const { return channels_ == nullptr ? "" : channels_->trouble(); }

  // ---- For the modules that work on whole shards

  Activation* Find(ActorView actor) const override { return activations_.Find(actor); }
  ShardPart* PartOf(TableId table) override;
  // Calls `then` when the actor is active, perhaps at once. Logs an error instead if its type is
  // not hosted here.
  void Activate(const ActorId& actor, kj::Function<void(Activation&)> then) override;
  // Ends the actor's activation if it is idle. Returns true if the actor was in use, whether or not
  // it still is.
  bool Deactivate(const ActorId& actor);
  // Closes the shard, or opens it if `note` is empty. The note says which restore is under way.
  // Answers `call` when the replicas have the note.
  void WriteRestoreNote(std::string note, kj::Own<InboundCall> call);
  const std::string& restore_note() const { return restore_note_; }
  void SendBack(InboundCall& call, std::string why);  // The caller sends the call again.

 private:
  // Implements ActivationShard.
  bool HasDeadLetters(const ActorId& actor) const override {
    return channels_ != nullptr && channels_->dead_letters().HasAnyOf(actor);
  }
  bool TurnsNeed(const Mailbox& mailbox) const override;
  void LookAfter(Activation& activation) override;
  void Retire(Activation& activation) override;
  void WakeAt(const ActorId& actor, absl::Time due) override;
  void OnWakeRefused() override { waker_.OnRefused(); }
  void OnSuspended(const ActorId& actor, bool suspended) override {
    activations_.SetSuspended(actor, suspended);
  }
  void SeekNewerProgram(uint64_t type) override;
  void OnErased(const ActorId& actor) override;
  void OnLoadedAfterAll(const ActorId& actor) override;
  // Implements ModuleShard.
  void Nudge(const ActorId& actor) override;
  size_t AllowWakes() override { return waker_.Allow(); }
  // Implements ShardChannels::Owner.
  bool ExpiresCalls() const override { return phase_.takes_calls() && !phase_.held; }
  bool AdmitsLetters(LaneKind kind) const override;
  bool MayTell(ActorView target) const override { return waker_.MayWakeForLetter(target); }
  bool DeliverLetter(kj::Own<InboundCall>& call) override;
  // Implements Waker::Owner.
  void OnWakeEnded() override {
    if (channels_ != nullptr) worker_.DeliverSoon(id());
  }

  ShardChannels& MakeChannels();
  void SetRestoreNote(std::string note);
  void StartActors();
  void StartLoaded();
  void OnReleased();
  const ActorType* FindHosted(const ActorId& actor) const;
  Activation& Activate(const ActorId& actor, const ActorType& type);  // It must be in the store.

  // The path of a call, in order.
  enum class Route : uint8_t { kSent, kMessage, kUnparked };
  CallAdmission Admit(const InboundCall& call, Route route) const;
  void Take(absl::Time now, kj::Own<InboundCall> call, const ActorType& type, Route route);
  void Unpark();
  void Give(absl::Time now, kj::Own<InboundCall> call, const ActorType& type);
  void GiveWhenLoaded(kj::Own<InboundCall> call);
  void Give(absl::Time now, kj::Own<InboundCall> call, Activation& callee);
  bool HoldsUpAMove(const InboundCall& call) const;
  std::string WhyParked(const InboundCall& call, absl::Time now) const;

  ShardWorker& worker_;
  const Registry& registry_;
  const CallChecks& checks_;
  const ShardIndex index_{registry_};
  bool stopped_ = false;
  bool hold_has_ended_ = false;  // Between BeforeMap() and OnMap().
  std::string restore_note_;     // Empty unless closed.
  std::unique_ptr<ShardChannels> channels_;

  // Calls that wait until the shard has started or moved, and later calls that must not overtake
  // them.
  struct {
    std::deque<kj::Own<InboundCall>> calls;
    absl::Time since = absl::InfiniteFuture();
    bool emptying = false;  // Unpark() is running.
  } parked_;
  struct {
    std::set<ActorId> due;  // Actors that have ended during the move, but want to wake at once.
    // The end of a grace period at the start of the move. Until then, calls from actors still run,
    // while new calls from clients already wait.
    absl::Time yields_until = absl::InfinitePast();
    LogThrottle give_ups{1, absl::Seconds(10)};  // For the log line about a move that is given up.
  } move_;

  NewerProgramSearch newer_program_;
  Waker waker_;
  std::vector<std::pair<TableId, std::shared_ptr<ShardPart>>> parts_;
  Activations activations_;  // Must stay last, because the actors' destructors use the others.
};

}  // namespace troupe
