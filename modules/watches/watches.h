// Watches: tell an actor, once, that another actor or a node has ended.
//
//   class DeskActor final : public Desk::Actor, public troupe::WithWatches {
//     Task<void> Assign(Worker::Ref to) override { WatchActor(context(), to); ... }
//     Task<void> OnNotice(const troupe::Notice& notice) override { ... }
//   };
//
// Watches are part of the actor's state. The program of the watched actor needs this module, too.
// See docs/guide/failure.md. Rules: docs/protocol.md P6.16.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "troupe/actors/actor.h"
#include "troupe/actors/module.h"

namespace troupe {

// Limits per actor: how many actors and nodes it may watch, and how many actors may watch it.
inline constexpr size_t kWatchedMax = 1024;
inline constexpr size_t kWatchersMax = 1024;
inline constexpr size_t kNoticeTextMax = 160;  // In bytes. Longer texts are cut.

struct Notice {
  enum class Why : uint8_t {
    kErased,     // The actor called Erase().
    kStopped,    // A turn failed, and Supervision says kStop. The next call starts the actor again.
    kSuspended,  // The actor failed too often, and refuses calls for now.
    kStateLost,  // All replicas of the actor's shard are gone, and its state with them.
    kNodeGone,   // The node's process was declared dead or has left, or there was no such node.
    kRefused,    // The watch was refused, for example because the actor has too many watchers.
  };
  AnyRef who;        // The actor that ended. Empty if a node ended.
  std::string node;  // The name of the node that ended. Empty if an actor ended.
  Why why = Why::kErased;
  std::string text;  // The reason as text. Ends in "…" if it was cut.
};

const char* Name(Notice::Why why);  // For example "erased".

// Watches the actor `who`: when `who` ends, this actor gets a notice. An actor ends when it is
// erased, stopped by a failure, suspended, or loses its state. A failover, a move or idling does
// not count as an end. The notice comes even if nodes die meanwhile, or if this actor is not in
// memory. Watching an actor twice has no further effect. To go on watching after the notice, call
// WatchActor() again. Throws FAILED if `who` cannot be watched, or if this actor watches too many
// others.
void WatchActor(ActorContext& context, const AnyRef& who);
bool UnwatchActor(ActorContext& context, const AnyRef& who);  // False if it was not watched.
// Likewise for a node: the notice comes when the cluster declares the node's present process dead,
// or when that process leaves the cluster. If the cluster has no node of that name, the notice
// comes at once.
void WatchNode(ActorContext& context, std::string_view node);
bool UnwatchNode(ActorContext& context, std::string_view node);

// A second base class for actors that watch.
class WithWatches {
 public:
  // Runs as a turn. `notice` is valid until the turn ends. If the turn succeeds, the watch ends,
  // and this is replicated together with the turn's other changes. If the turn fails, OnNotice()
  // runs again later.
  virtual Task<void> OnNotice(const Notice& notice) = 0;

  // Calls OnNotice() of `object`. Rejects if its class is not derived from this one.
  static kj::Promise<void> Notify(ActorBase& object, const Notice& notice);

 protected:
  ~WithWatches() = default;
};

class Watches final : public Module {
 public:
  static constexpr TableId kTable = 3;
  TableId table() const override { return kTable; }
  bool built_in() const override { return true; }
  std::unique_ptr<ActorPart> MakePart(ActorAccess& actor) const override;
  void AddMethods(FrameworkMethods& methods) const override;
  std::shared_ptr<ShardPart> StartShard(ModuleShard& shard) const override;
  bool lists_actors() const override { return true; }
};

}  // namespace troupe
