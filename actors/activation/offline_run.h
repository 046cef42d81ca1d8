// OfflineRun: replays a run that a backup has caught while it waited, to see whether this build
// makes the recorded effects again (docs/channels.md R6). OfflineRuns finds the runs of one shard.
//
// It uses the journal that a node would use, and names the steps as CallOrigins does. But no node
// runs, so nothing is sent: a step without a recorded outcome never ends.
//
// Used on one event loop only.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "kj/async.h"
#include "troupe/actors/actor_part.h"
#include "troupe/actors/checks_rows.h"
#include "troupe/actors/module_context.h"

namespace troupe {

class OfflineRun {
 public:
  virtual ~OfflineRun() noexcept(false) = default;

  // Returns the method's name, such as "Shop.pay". It is empty for the turn of a module.
  virtual std::string method() const = 0;
  virtual TableId table() const = 0;  // Of the module that has started the run, or 0.

  struct Verdict {
    enum class Kind : uint8_t { kFits, kPauses, kUnknown } kind = Kind::kFits;
    std::string why = {};
  };
  // Runs OnActivate() of `object`, which has its state, and then the replay, until that has made
  // all recorded effects or cannot go on. `part` is that of table(), or null.
  virtual Verdict Replay(ActorBase& object, ActorPart* part) = 0;

  // ---- For the actor's context. These mean the same as in ModuleContext and ActorAccess.
  virtual CallMetadata Metadata() const = 0;
  virtual absl::Time Now() = 0;
  virtual uint64_t Random() = 0;
  virtual kj::Own<CallOrigin> Origin() = 0;
  virtual kj::Own<CallOrigin> OneWayOrigin() = 0;
  virtual kj::Own<CallScope> BeginScope() = 0;
  virtual kj::Promise<void> Sleep(absl::Duration duration) = 0;
  virtual std::optional<Id128> TakeEffectId(const std::string& target) = 0;
  virtual kj::Promise<Payload> Request(const OutsideRequest& request) = 0;
  virtual kj::Promise<void> Offload(std::shared_ptr<std::string> result) = 0;
  virtual void StartTurn(PartTurn turn) = 0;
  // Says that the code has used `called`, which only a node can do, so that no verdict is certain.
  virtual void NoteNeedsNode(std::string_view called) = 0;
};

class OfflineRuns {
 public:
  // `actor` outlives this object, and stands for whichever actor is being checked.
  explicit OfflineRuns(CheckedActor& actor);
  ~OfflineRuns() noexcept(false);

  // Takes each row of the shard, before the first Find(), and keeps those of the shard's log.
  void AddRow(ActorId row, std::string_view books);
  // Returns the run of the actor that is being checked, if it has one with effects. Destroy the
  // result after the actor's object, and before this object.
  std::unique_ptr<OfflineRun> Find(std::string_view books);

 private:
  class Shard;
  class Run;
  const std::unique_ptr<Shard> shard_;
};

}  // namespace troupe
