// ClientCalls: makes the calls of clients to one shard run once and in order, although clients
// retry them (docs/channels.md C7, C8, C19). Here, a client is any caller that sends no letters.
//
// A client is a *sender*, and gives each call a *sequence* number. Each transmission of a call is a
// *sending*, which also says which of the sender's earlier calls have ended. The shard keeps a
// *slot* for each call until then:
//
//   call 5 arrives                  Admit() opens slot 5, and the actor runs the method
//   the method ends                 Store() puts the answer into the batch of its changes
//   call 5 arrives again            Admit() answers from the slot, even on a new primary
//   call 6 says that 5 has ended    the slot and its stored answer are deleted
//
// A call with an idempotency key is also known by its *key*. Its answer is stored under that key
// until it expires, so that other clients get it, too.
//
// A call that is *sent back* gets the answer Moved. It has not run, and its client sends it again.
//
// Used on one event loop only. Source: Lee et al., "Implementing Linearizability at Large Scale and
// Low Latency" (RIFL), 2015.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "troupe/actors/channels/answer_quotas.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/runtime/clock.h"

namespace troupe {

struct ClusterState;

// What a shard knows of a call, under its sequence number or under its idempotency key.
struct KnownCall {
  InboundCall* open = nullptr;   // Set while the call waits or runs, or its answer is not safe.
  HeldLetter* stored = nullptr;  // Its answer in the log, once it has run.
  std::vector<kj::Own<InboundCall>> retries;  // They wait for the answer of `open`.
};
// One call of a sender.
struct CallSlot : KnownCall {
  uint64_t lane = 0;
  bool admitted = false;  // The next call of its lane may follow.
  bool changes = false;   // The call is not a read, so it must run only once.
  bool ended = false;     // Its sender has said that it will not send the call again.
};

kj::Exception ResultGone(const std::string& call);  // The error for Ending::kGone.

class ClientCalls final : private InboundCall::Watcher {
 public:
  class Owner {
   public:
    virtual bool serves() const = 0;  // False from the moment at which the epoch has ended.
    virtual const ClusterState& map() const = 0;
    virtual std::string Describe(const InboundCall& call) const = 0;

   protected:
    ~Owner() = default;
  };

  // All arguments outlive this object.
  ClientCalls(Clock& clock, ChannelLog& log, AnswerQuotas& quotas, Owner& owner)
      : clock_(clock), log_(log), quotas_(quotas), owner_(owner) {}
  ~ClientCalls() noexcept;
  KJ_DISALLOW_COPY(ClientCalls);

  // A new primary passes each stored answer of its log to Load(), and then calls LoadSenders().
  void Load(HeldLetter& stored);
  void LoadSenders();

  // kNone is for reads, which may run twice and have no stored answer.
  enum class Effect : uint8_t { kNone, kOnce };
  // Returns true if the call must go to its actor, which must not destroy it before its answer is
  // safe. Otherwise the call has been answered, or `call` was moved from and waits as a retry.
  bool Admit(kj::Own<InboundCall>& call, Effect effect);
  // Ends a call that is not allowed to run with the error `why`. The shard remembers nothing of a
  // sender that has made only such calls.
  void Refuse(kj::Own<InboundCall> call, kj::Exception why);
  // Admits a call that a failover has interrupted, for its replay. Returns false if a retry of it
  // is already open, which then runs in its place.
  [[nodiscard]] bool Reopen(InboundCall& cut);
  // Adds the outcome of an admitted call to the next batch.
  void Store(const CallHeader& call, const CallOutcome& outcome, absl::Duration idempotency_ttl);
  // The same for the call of an actor that has an EffectKey (C23). FindEffect() returns the letter
  // with its outcome and a StoredNote, or null.
  void StoreEffect(const Id128& name, const CallHeader& call, uint64_t checksum,
                   const CallOutcome& outcome);
  const HeldLetter* FindEffect(const Id128& name) const;
  // Forgets expired keys and idle senders. Must be called about once a second.
  void Expire(absl::Time now);

 private:
  using Known = KnownCall;
  using Slot = CallSlot;
  struct Key : Known {
    uint64_t checksum = 0;  // Of the method and its arguments, which a retry must repeat.
    uint64_t principal = 0;
    size_t charged = 0;  // See AnswerQuotas::Charge().
  };
  using Keys = std::map<Id128, Key>;
  using Slots = RecycledMap<uint64_t, Slot>;
  struct Sender {
    Id128 id;
    uint64_t taken = 0;           // The highest number of a sending that has arrived.
    uint64_t taken_at_sweep = 0;  // The value of `taken` when Expire() last looked.
    uint64_t first_open = 0;      // All calls with lower sequence numbers have ended.
    Slots slots;                  // By sequence number.
    absl::Time deadline = absl::InfinitePast();  // The latest deadline of its changing calls.
    size_t result_bytes = 0;                     // Of all its stored answers.
    uint64_t principal = 0;
    size_t charged = 0;  // See AnswerQuotas::Charge(). 0 until the principal is known.
    // An index for IsOvertaken(), with the lane and the sequence of each slot that may have
    // overtaken another. It is null unless the sender has many calls out of order.
    std::unique_ptr<absl::btree_set<std::pair<uint64_t, uint64_t>>> by_lane;
  };

  void OnClosed(InboundCall& call) override;
  absl::Time EndLateRetries(InboundCall& call, absl::FunctionRef<kj::Exception()> error) override;

  Sender& SenderOf(const Id128& id);
  Sender* SenderFor(const CallHeader& call);
  Slot& SlotOf(Sender& sender, const Sending& sending);
  Key* KeyOf(const CallHeader& call);
  bool IsNext(const Sender& sender, const Sending& sending) const;
  bool IsOvertaken(Sender& sender, const Sending& sending) const;
  bool HasRoom(Sender& sender, const Sending& sending);
  kj::Exception OverQuota(const InboundCall& call, AnswerQuotas::Use use) const;
  bool MayBegin(InboundCall& call, Sender& sender);
  bool Answer(InboundCall& retry, const Known& known);
  void Open(InboundCall& call, Sender& sender, Slot& slot);
  void Release(Sender& sender, const Sending& sending);
  Slots::iterator End(Sender& sender, Slots::iterator slot);
  void Keep(Sender& sender, Slot& slot, HeldLetter* stored);
  void Keep(const Id128& id, Key& key, HeldLetter* stored);
  bool Fits(size_t result_bytes, AnswerQuotas::Account account) const;
  void Forget(Keys::iterator key);
  void Charge(Sender& sender);

  Clock& clock_;
  ChannelLog& log_;
  AnswerQuotas& quotas_;
  Owner& owner_;
  std::map<SenderId, Sender> senders_;
  Keys keys_;
  absl::btree_set<std::pair<absl::Time, Id128>> expiries_;  // Of the keys with stored answers.
  absl::Time next_sweep_ = absl::InfinitePast();
};

}  // namespace troupe
