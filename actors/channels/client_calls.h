// ClientCalls: lets the calls that come to one shard without a letter run once and in order. Stores
// each answer until its client has it, or until its key expires (docs/channels.md C7, C8, C19).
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

struct KnownCall {
  InboundCall* open = nullptr;  // It waits or runs, or its answer is not safe yet.
  HeldLetter* stored = nullptr;
  std::vector<kj::Own<InboundCall>> retries;
};
// One call of a sender.
struct CallSlot : KnownCall {
  uint64_t lane = 0;
  bool admitted = false;  // The next call of its lane may follow.
  bool changes = false;
  bool ended = false;  // For its sender, which will not send it again.
};

kj::Exception ResultGone(const std::string& call);  // The error for Ending::kGone.

class ClientCalls final : private InboundCall::Watcher {
 public:
  class Owner {
   public:
    virtual bool serves() const = 0;  // False from the moment at which the epoch has ended.
    virtual std::string Describe(const InboundCall& call) const = 0;

   protected:
    ~Owner() = default;
  };

  // All arguments outlive this object.
  ClientCalls(Clock& clock, ChannelLog& log, AnswerQuotas& quotas, Owner& owner)
      : clock_(clock), log_(log), quotas_(quotas), owner_(owner) {}
  ~ClientCalls() noexcept;
  KJ_DISALLOW_COPY(ClientCalls);

  void Load(HeldLetter& stored);
  void LoadSenders();

  enum class Effect : uint8_t { kNone, kOnce };
  // Returns true if the call must go to its actor, which must not destroy it before its answer is
  // safe. Otherwise answers the call or takes it.
  bool Admit(kj::Own<InboundCall>& call, Effect effect);
  // Ends a call that may not run. That takes no room unless its sender has made an allowed call.
  void Refuse(kj::Own<InboundCall> call, kj::Exception why);
  // Admits a call whose turn a failover has cut short. Returns false if a retry of it is open,
  // which then runs in its place.
  [[nodiscard]] bool Reopen(InboundCall& cut);
  // Adds the outcome of an admitted call to the next batch.
  void Store(const CallHeader& call, const CallOutcome& outcome, absl::Duration idempotency_ttl);
  void Expire(absl::Time now);  // Must be called about once a second.

 private:
  using Known = KnownCall;
  using Slot = CallSlot;
  struct Key : Known {
    uint64_t checksum = 0;
    uint64_t principal = 0;
    size_t charged = 0;
  };
  using Keys = std::map<Id128, Key>;
  using Slots = RecycledMap<uint64_t, Slot>;
  struct Sender {
    Id128 id;
    uint64_t taken = 0;  // The highest number of a sending.
    uint64_t taken_at_sweep = 0;
    uint64_t first_open = 0;
    Slots slots;
    absl::Time deadline = absl::InfinitePast();  // The latest of its changing calls.
    size_t result_bytes = 0;
    uint64_t principal = 0;
    size_t charged = 0;  // 0 until the principal is known.
    // The lane and the sequence of each slot that may have overtaken another. Only a sender with
    // many calls out of order gets this index.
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
  void Forget(Keys::iterator key);
  void Charge(Sender& sender);

  Clock& clock_;
  ChannelLog& log_;
  AnswerQuotas& quotas_;
  Owner& owner_;
  std::map<SenderId, Sender> senders_;
  Keys keys_;
  absl::btree_set<std::pair<absl::Time, Id128>> expiries_;
  absl::Time next_sweep_ = absl::InfinitePast();
};

}  // namespace troupe
