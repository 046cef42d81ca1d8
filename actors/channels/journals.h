// Journals: the journals of one shard's runs. Writes them into the shard's log, loads them on the
// next primary, and passes on the answers to their calls, also while no execution waits for them.
//
// Used on one event loop only. An actor has one run at a time, and so at most one journal.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "troupe/actors/channels/journal.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/runtime/host.h"

namespace troupe {

class Journals {
 public:
  class Owner {
   public:
    virtual const ClusterState& map() const = 0;
    virtual void MarkDirty() = 0;  // Asks for a batch.
    virtual void TickAt(absl::Time time) = 0;
    // Returns the id of the letter, which does not run before the event loop goes on.
    virtual Id128 PostTo(ShardId to, Letter letter, absl::Time deadline) = 0;
    // Returns a text such as "Account.deposit on Account/bob".
    virtual std::string NameOfCall(const ActorId& callee, uint64_t interface_id,
                                   uint16_t method_id) const = 0;

   protected:
    ~Owner() = default;
  };

  // All arguments outlive this object. The journals may outlive it, and then do nothing.
  Journals(Host& host, ChannelLog& log, Owner& owner) : host_(host), log_(log), owner_(owner) {}
  ~Journals() noexcept;
  KJ_DISALLOW_COPY(Journals);

  // ---- For the actors

  // Returns an empty journal. Call Forget() or Detach() on it before this object is destroyed.
  std::shared_ptr<Journal> Begin(const ActorId& actor, Id128 run);
  std::shared_ptr<Journal> Find(ActorView actor) const;  // Null unless its run has shared one.

  // ---- For the shard

  void Load(HeldLetter& step);
  void Hear(ActorView caller, ActorView callee, const StepNote& answer, Payload params);
  // Returns the journal of the run of this letter, if that run has effects. Otherwise null.
  const Journal* FindWithEffects(const Letter& letter) const;
  void Write();  // Adds the new steps to the log.
  size_t unwritten_bytes() const { return unwritten_bytes_; }
  void OnMap(absl::Time now);
  absl::Time Tick(absl::Time now);  // Returns when it must be called again.

 private:
  friend class Journal;

  const ClusterState& map() const { return owner_.map(); }
  void Add(std::shared_ptr<Journal> journal);
  void Remove(const Journal& journal);
  void RemoveEntry(HeldLetter& step);
  void WriteSoon(std::shared_ptr<Journal> journal);
  void LookAt(absl::Time time);
  void LookAt(absl::Time time, Journal& journal);

  Host& host_;
  ChannelLog& log_;
  Owner& owner_;
  RecycledMap<ActorView, std::shared_ptr<Journal>, ActorView::Less> shared_;  // Which own the keys.
  std::vector<std::shared_ptr<Journal>> unwritten_;
  size_t unwritten_bytes_ = 0;
  absl::Time next_look_ = absl::InfiniteFuture();
};

}  // namespace troupe
