// ShardChannels: the channels of a primary, for one epoch. Numbers the letters that its actors
// send, and takes those of other shards. Holds each letter and each confirmation back until the
// replicas have the batch on which it depends (docs/channels.md C2 to C4, C6).
//
// Used on one event loop only. A letter passes through these parts:
//   ChannelLog      owns it in each of the two shards, and replicates it
//   Outbox          sends it until it is confirmed
//   ChannelTraffic  carries it to the worker of its receiver
//   Deliveries      hands it to its actor
//   Journals        takes its answer, if its caller waits
//   DeadLetters     keeps it if it is one-way, and has failed
// The calls of clients pass through ClientCalls instead. KeyedEffects and Wills deal with the loss
// of another shard.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "troupe/actors/channels/channel_worker.h"
#include "troupe/actors/channels/client_calls.h"
#include "troupe/actors/channels/dead_letters.h"
#include "troupe/actors/channels/deliveries.h"
#include "troupe/actors/channels/journals.h"
#include "troupe/actors/channels/keyed_effects.h"
#include "troupe/actors/channels/outbox.h"
#include "troupe/actors/channels/wills.h"
#include "troupe/actors/replication/shard_commits.h"
#include "troupe/actors/replication/shard_space.h"

namespace troupe {

struct BegunTurn;

class ShardChannels final : private Deliveries::Owner,
                            private Journals::Owner,
                            private ClientCalls::Owner {
 public:
  class Owner {
   public:
    // Returns false while no retry could be answered, so that stored answers must not expire.
    virtual bool ExpiresCalls() const = 0;
    virtual bool AdmitsLetters(LaneKind kind) const = 0;
    virtual bool MayTell(ActorView target) const = 0;  // See Deliveries::Owner.
    // Returns false, and leaves `call` as it is, if its actor belongs to another shard.
    virtual bool DeliverLetter(kj::Own<InboundCall>& call) = 0;

   protected:
    ~Owner() = default;
  };

  // The references outlive this object. It must outlive the calls that it gives to `owner`.
  ShardChannels(Host& host, ChannelWorker& worker, ShardCommits& commits, const ShardSpace& space,
                Owner& owner);
  // Takes over the letters that an earlier primary has left in the store.
  void Load(const ChannelLog::Segments& segments);
  // Takes over a letter from a backup, as if an earlier primary had left it. Ignores the letter if
  // it has taken this `number` of this backup before. Throws FAILED if the letter is for another
  // shard.
  void Restore(SenderId backup, uint64_t number, HeldLetter letter);
  void Stop() { deliveries_.Stop(); }

  // ---- For the actors

  void Post(Letter letter);
  Journals& journals() { return journals_; }
  ClientCalls& clients() { return clients_; }
  void StoreOutcome(const CallHeader& call, const CallOutcome& outcome,
                    absl::Duration idempotency_ttl);  // For a client's retry.
  // Returns the call of a run that must be replayed. Returns null if the call is no longer stored,
  // or is already on its way to the actor.
  kj::Own<InboundCall> Reopen(const BegunTurn& cut);
  bool has_waiting_asks() const { return deliveries_.has_waiting_asks(); }

  void KeepDeadLetter(DeadLetter dead);  // Sets its id and its time.
  void EraseDeadLetters(const ActorId& actor);

  // For modules: see ChannelLog. The names below 2^32 are taken. A mark goes into the next batch.
  LetterNumber ReadMark(uint64_t name) const { return log_.ReadMark(name); }
  void WriteMark(uint64_t name, LetterNumber value);

  // ---- For operators

  const DeadLetters& dead_letters() const { return dead_; }
  // Like DeadLetters::ForEach(), but also sends the calls that are to be retried, and asks for a
  // batch.
  void ForEachDeadLetter(absl::FunctionRef<DeadLetters::Visit(const DeadLetter&)> visit);

  // ---- For replication

  // Adds the changes of the channel log to the batch with this number.
  void Write(uint64_t batch, ActorSource::Take take);
  size_t fresh_bytes() const { return log_.fresh_bytes() + journals_.unwritten_bytes(); }
  // Releases all that has waited for the batches up to `batch`. Must also be called whenever the
  // shard may admit letters again.
  void OnSafe(uint64_t batch);

  // ---- For the worker

  // The caller has checked that the letters in `body` are well-formed.
  void OnParcel(absl::Time now, const Parcel& parcel, std::string_view body);
  void Deliver() { deliveries_.Run(); }
  Deliveries& deliveries() { return deliveries_; }
  void OnMap();
  void Tick(absl::Time now);
  Epoch epoch() const { return last_.epoch; }
  absl::Time next_tick() const { return next_tick_; }
  bool has_letters() const { return log_.has_letters(); }
  // Says where letters are stuck, as a sentence without a full stop. Empty if none are.
  const std::string& trouble() const { return trouble_; }

 private:
  // The letters, confirmations and floor that may leave the shard when `batch` is safe.
  struct Held {
    uint64_t batch = 0;
    LetterQueue letters;
    absl::InlinedVector<Parcel, 1> confirmations;
    LetterNumber floor = {};
  };

  void DeliverSoon() override { worker_.DeliverSoon(id_); }
  void TickAt(absl::Time time) override;
  bool AdmitsLetters(LaneKind kind) const override { return owner_.AdmitsLetters(kind); }
  bool MayTell(ActorView target) const override { return owner_.MayTell(target); }
  void Deliver(const Letter& letter, kj::Own<InboundCall> call) override;
  bool HasEffects(const Letter& letter) const override {
    return journals_.FindWithEffects(letter) != nullptr;
  }
  void OnDone(HeldLetter& letter, const CallOutcome& outcome) override;
  const ClusterState& map() const override { return worker_.map(); }
  void MarkDirty() override;
  std::string NameOfCall(const ActorId& callee, uint64_t interface_id,
                         uint16_t method_id) const override {
    return worker_.NameOfCall(callee, interface_id, method_id);
  }
  Id128 PostTo(ShardId to, Letter letter, absl::Time deadline = absl::InfiniteFuture()) override;
  bool serves() const override { return commits_.serves(); }
  std::string Describe(const InboundCall& call) const override;

  void Answer(const HeldLetter& ask, const CallOutcome& outcome);
  void Release(Held& held);
  void Take(absl::Time now, const Parcel& parcel, Letter letter);
  void OnFailure(const HeldLetter& letter, const kj::Exception& failure);
  bool IsDeclared(const Letter& told, const kj::Exception& failure) const;
  void Keep(const Letter::Postmark& postmark, const Letter::Content& call, const DeadLetter& dead);
  void OnKept(const std::string& what, const std::string& error);
  void LoadKept(HeldLetter& letter);
  bool MayHaveReachedLostShard(const Letter& loaded) const;
  void NoteLineage(ShardId to);
  void FailAsLost(HeldLetter& told);
  void TakeWill(const Letter& call, ShardId from);
  void CarryOutWills();
  bool IsKeyed(const Letter& letter) const { return EffectKeyOf(letter) && map().IsDurable(id_); }
  void LookForCongestion(absl::Time now);
  void LookAtFloors(absl::Time now);

  Host& host_;
  ChannelWorker& worker_;
  ShardCommits& commits_;
  const ShardSpace& space_;
  Owner& owner_;
  const ShardId id_ = commits_.shard();
  const uint64_t lineage_ = commits_.lineage();
  // The number of the newest letter that this primary has sent.
  LetterNumber last_{commits_.epoch(), 0};
  ChannelLog log_;
  Outbox outbox_;
  Held next_;  // Waits for the batch that is not made yet.
  RecycledList<Held> held_;
  bool dirty_ = false;
  bool has_strays_ = false;  // Letters may wait here because the shard of their target was unknown.
  absl::Time next_tick_ = absl::InfiniteFuture();
  absl::Time next_look_ = absl::InfinitePast();  // When to look for congestion again.
  absl::Time tidy_at_ = absl::InfiniteFuture();
  absl::Time renew_at_ = absl::InfiniteFuture();
  absl::Time floors_at_ = absl::InfinitePast();
  LetterNumber floor_;  // The newest floor, which is either safe or waits in a Held.
  std::string trouble_;
  Journals journals_;
  DeadLetters dead_{log_};
  ClientCalls clients_;
  KeyedEffects keyed_{worker_, clients_};
  Wills wills_{log_};
  Deliveries deliveries_;
};

}  // namespace troupe
