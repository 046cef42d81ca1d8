// OfflineActor: an actor of a backup, as its class and the modules see it while no node runs.
//
// It stands in for the actor's context, so that the constructor, Load() and a module's checks can
// run. It has the actor's name and rows, and refuses all that needs a node: calls, timers, requests
// and offloads. So troupe has no effect on behalf of such an actor. While a waiting method is
// replayed, its OfflineRun answers these from the journal instead.
//
// Used on one event loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "troupe/actors/activation/offline_run.h"
#include "troupe/actors/checks_rows.h"
#include "troupe/actors/module_context.h"
#include "troupe/actors/registry.h"
#include "troupe/actors/state/actor_rows.h"
#include "troupe/runtime/host.h"

namespace troupe {

// The code of what an OfflineActor refuses. Such an error is no fault of the build.
inline constexpr ErrorCode kNeedsNode{260};

class OfflineActor final : private ModuleContext, public ActorAccess {
 public:
  // The references outlive this object. `now` is the time of the backup.
  OfflineActor(Host& host, Registry& registry, const ActorType& type, ActorId id, absl::Time now,
               ActorRows::Stored rows);

  kj::Own<ActorBase> MakeObject();  // Without its state. Destroy it before this object.
  kj::Own<CallOrigin> Origin() override;
  ActorPart* FindPart(TableId table);  // Null if the module's part needs a node.
  // From now on, the actor's code may do all that a method may. `run` outlives this object.
  void BeginReplay(OfflineRun& run) { run_ = &run; }

  const ActorId& id() const override { return id_; }
  const ActorType& type() const override { return type_; }
  std::string Name() const override;

 private:
  class RefusingOrigin;

  [[noreturn]] void Refuse(std::string_view called) const;
  OfflineRun& RunFor(std::string_view called) const;  // Refuses unless a run is replayed.

  // Implements ModuleContext.
  CallMetadata Metadata() const override { return run_ ? run_->Metadata() : CallMetadata(); }
  std::string KeyBeside(std::string_view name) const override;
  absl::Time Now() const override { return run_ ? run_->Now() : now_; }
  uint64_t Random() const override { return run_ ? run_->Random() : host_.random().Next(); }
  const Log& log() const override { return host_.log(); }
  void* FindProvided(ProvidedType wanted) const override;
  NodeParts node() override { return {host_, nullptr}; }
  ActorAccess& Access(std::string_view) override { return *this; }
  kj::Own<CallOrigin> OneWayOrigin() override { return run_ ? run_->OneWayOrigin() : Origin(); }
  Task<void> Sleep(absl::Duration time) const override { return RunFor("Sleep()").Sleep(time); }
  void Deactivate() override { Require(Turn::kChanging, "Deactivate()"); }
  void Erase() override { Require(Turn::kChanging, "Erase()"); }
  kj::Own<CallScope> BeginScope(std::string_view called) override {
    return RunFor(called).BeginScope();
  }
  std::optional<Id128> TakeEffectId(const std::string& target) override {
    return RunFor("a request").TakeEffectId(target);
  }
  Effect BeginEffect(std::string_view called) override { Refuse(called); }
  kj::Promise<Payload> Request(const OutsideRequest& request, SendRequest) override {
    return RunFor("a request").Request(request);
  }
  ParentSide& AsParent() override { Refuse("a child"); }
  ActorTimer AddTimer(TimerOptions, ActorTimer::Work) override {
    RunFor("StartTimer()");
    return {};  // No timer fires while a method waits.
  }
  kj::Promise<void> RunElsewhere(kj::Function<void()>,
                                 std::shared_ptr<std::string> result) override {
    return RunFor("Offload()").Offload(std::move(result));
  }

  // Implements ActorAccess.
  absl::Time WallNow() const override { return now_; }
  uint64_t turn_number() const override { return 0; }
  ActorPart& Part(TableId table, std::string_view module, std::string_view called) override;
  Rows rows(TableId table, Rows::IsSound is_sound) override { return {rows_, table, is_sound}; }
  kj::Promise<Row> Fetch(TableId, uint64_t) override { Refuse("a read from the disk"); }
  void Require(Turn, std::string_view called) const override;
  void Commit() override { Refuse("Commit()"); }
  void StartTurn(PartTurn turn) override { RunFor("StartTurn()").StartTurn(kj::mv(turn)); }
  void NoteFailing(Failing) override {}
  void RequireNode() const override { Refuse("a topic, a watch, a workflow or the like"); }

  Host& host_;
  Registry& registry_;
  const ActorType& type_;
  const ActorId id_;
  const absl::Time now_;
  OfflineRun* run_ = nullptr;
  ActorRows rows_;
  std::map<TableId, std::unique_ptr<ActorPart>> parts_;
};

}  // namespace troupe
