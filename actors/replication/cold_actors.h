// ColdActors: reads the actors of a durable shard from the disk into the store of its primary
// (docs/protocol.md P3.29).
//
// An actor's rows are read in parts, and each part asks the memory budget. If they do not fit, the
// load is given up, and the actor is *unloaded*: the store has its state, but not its rows. Such an
// actor must not run. It is loaded again when there may be room.
//
// Used on one event loop only. While a callback runs, the store has all entries that it has asked
// for, but for the rows of an unloaded actor. Afterwards, they may be evicted again. If the store
// is not partial, it has all entries anyway, and callbacks run at once. Clear() drops the callbacks
// that wait.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "kj/function.h"
#include "troupe/actors/replication/replica_disk.h"
#include "troupe/actors/replication/shard_commits.h"
#include "troupe/actors/replication/shard_index.h"
#include "troupe/actors/state/memory_budget.h"
#include "troupe/runtime/clock.h"

namespace troupe {

// An actor whose rows the shard has given up loading (docs/protocol.md P3.29).
struct UnloadedActor {
  size_t read_bytes = 0;  // It needs more memory than this.
  // The ids of all its rows. They are listed only when an erasure has arrived.
  std::optional<std::vector<uint64_t>> rows = std::nullopt;
};

class ColdActors {
 public:
  class Owner {
   public:
    virtual bool IsActive(ActorView actor) const = 0;
    virtual void OnLoadedAfterAll(const ActorId& actor) = 0;  // It is no longer unloaded.

   protected:
    ~Owner() = default;
  };

  // The references outlive this object.
  ColdActors(Owner& owner, Clock& clock, WorkerMemory& memory, ShardCommits& commits,
             ShardIndex index)
      : owner_(owner),
        clock_(clock),
        memory_(memory),
        commits_(commits),
        store_(commits.store()),
        index_(index) {}

  // A read may stop early, at its limit of bytes. `then` gets the id that divides what was read
  // from the rest.
  void Read(DiskRead read, kj::Function<void(const ActorId& end)> then);
  // Passes the images that were read to `then`, which never runs at once.
  void ReadImagesOf(DiskRead read, kj::Function<void(const ReadImages&)> then);
  // Reads an actor with its rows. The callbacks for one actor run in order.
  void Load(const ActorId& actor, kj::Function<void()> then);
  // Reads the actors that must run without being called, such as those with a run to replay, and
  // then calls `then`. Nothing may be evicted meanwhile, so that it finds all of them in the store.
  void LoadActorsThatMustRun(const std::function<void()>& then);
  // Returns true if the actor can be activated, or be given a call, without waiting for the disk.
  bool IsAtHand(ActorView actor) const {
    return !store_.partial() || (!IsLoading(actor) && owner_.IsActive(actor));
  }
  // Returns true if the actor is active, or is being read in order to become active.
  bool IsInUse(ActorView actor) const { return owner_.IsActive(actor) || IsLoading(actor); }
  bool IsLoading(ActorView actor) const { return loads_.contains(actor); }
  size_t loading() const { return loads_.size(); }
  void Clear();
  // Goes on with the loads that wait for memory, and tries those again that were given up.
  void Tick();
  bool waits_for_memory() const { return !waiting_.empty(); }

  // ---- Eviction

  // Lets the entries of an actor leave the store at the next tick. Returns false if it has none.
  bool LetGo(const ActorId& actor);
  void LetColdRowsGo(const ActorId& actor);  // Those that its activation has forgotten.
  void LetAllGo();
  // Returns true for an entry that must stay although it was let go.
  bool MustStay(ActorView entry) const { return IsInUse(OwnerOf(entry)) && !NeedsNoMemory(entry); }

  // ---- Unloaded actors

  const UnloadedActor* FindUnloaded(ActorView actor) const {
    const auto found = unloaded_.find(actor);
    return found == unloaded_.end() ? nullptr : &found->second;
  }
  // Sets UnloadedActor::rows, and then calls `then`, ahead of the callbacks that wait for the
  // actor. No read for the actor may be under way.
  void ListRows(const ActorId& actor, kj::Function<void()> then);
  void OnErased(const ActorId& actor) { unloaded_.erase(actor); }

 private:
  struct OpenRead {
    OwnedRead pending;
    kj::Function<void(const ReadImages&)> then;
  };
  struct Loading {
    std::list<kj::Function<void()>> callbacks;
    bool done = false;  // The callbacks may run.
    std::vector<IdRange> unread;
    size_t read_bytes = 0;
    std::shared_ptr<void> permit;                  // See MemoryBudget::TakeLoadPermit().
    absl::Time gives_up = absl::InfiniteFuture();  // Set when the memory first has no room.
  };
  struct Unloaded : UnloadedActor {
    absl::Time since;
    absl::Duration pause;   // Before the next attempt.
    bool is_tried = false;  // That attempt is under way.
  };
  enum class NextPart : uint8_t { kRead, kWait, kGiveUp };

  void LoadStateAndRows(const ActorId& actor);
  void LoadRows(const ActorId& actor);
  void GoOn(const ActorId& actor);
  NextPart Judge(Loading& load);
  void ReadPart(const ActorId& actor, const Loading& load);
  void GiveUp(const ActorId& actor, const Loading& load);
  void ListFrom(const ActorId& actor, const ActorId& first, std::vector<uint64_t> rows);
  void EndLoad(const ActorId& actor);
  uint64_t FreeBytes() const;
  // Returns true for a row of an unloaded actor, which may be evicted although that is active.
  bool NeedsNoMemory(ActorView entry) const;

  Owner& owner_;
  Clock& clock_;
  WorkerMemory& memory_;
  ShardCommits& commits_;
  const ActorStore& store_;
  const ShardIndex index_;
  std::list<OpenRead> reads_;
  std::map<ActorId, Loading, ActorView::Less> loads_;
  std::vector<ActorId> waiting_;  // The loads that wait for memory.
  std::map<ActorId, Unloaded, ActorView::Less> unloaded_;
};

}  // namespace troupe
