// Journals: the journals of one shard's runs (journal.h). Writes them into the shard's log, loads
// them on the next primary, and passes the answers to their calls on to them, even while no
// execution is waiting.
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
    // Asks for a call of Tick() no later than `time`.
    virtual void TickAt(absl::Time time) = 0;
    // Sends a letter, and returns its id. The letter does not run before this call has returned to
    // the event loop.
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
  // Returns the journal of the actor's run, or null unless that journal is shared.
  std::shared_ptr<Journal> Find(ActorView actor) const;

  // ---- For the shard

  // Takes one step that a new primary has found in the log.
  void Load(HeldLetter& step);
  // Takes the answer to a call that `caller` has made to `callee`. Ignores it if no step is open
  // for it.
  void Hear(ActorView caller, ActorView callee, const StepNote& answer, Payload params);
  // Returns the journal of the run of this letter, if that run has effects. Otherwise null.
  const Journal* FindWithEffects(const Letter& letter) const;
  // Adds the new and changed steps to the log. Must be called before the log is written.
  void Write();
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
  // The shared journals by actor. The keys point into the journals.
  RecycledMap<ActorView, std::shared_ptr<Journal>, ActorView::Less> shared_;
  std::vector<std::shared_ptr<Journal>> unwritten_;  // The journals with steps for the next batch.
  size_t unwritten_bytes_ = 0;
  absl::Time next_look_ = absl::InfiniteFuture();  // When Tick() must look at the cluster map.
};

}  // namespace troupe
