// ChildSet: the children of an actor or of another child. Children are helper objects that are
// restarted when they fail (child_objects.h). ChildSet decides which children are restarted when
// one of them has failed.
//
// Internal to ChildObjects. Used on one event loop only.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kj/async.h"
#include "kj/refcount.h"
#include "troupe/actors/activation/parent_side.h"
#include "troupe/actors/activation/supervisor.h"
#include "troupe/actors/actor.h"
#include "troupe/patterns/child_objects.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class ChildSet final : public kj::Refcounted {
 public:
  ChildSet(ActorContext& context, ParentSide& parent, ChildObjectsOptions options);

  using Make = std::function<kj::Own<ActorBase>()>;
  void Add(std::string_view name, uint64_t type, Make make, ChildOptions options);
  bool Stop(std::string_view name);
  bool Has(std::string_view name) const;
  size_t size() const;
  // Ends all children, because the parent's object is about to be destroyed. Later calls to the
  // children fail with DISCONNECTED.
  void End();

  // Returns the object that sends the parent's calls to its children.
  kj::Own<CallOrigin> MakeOrigin();

 private:
  class ParentOrigin;
  class Run;  // One object of a child, from its start until it ends or fails.
  struct Slot {
    std::string name;
    uint64_t type = 0;
    Make make;
    ChildOptions options;
    kj::Own<Run> run;   // Null if the child has ended for good.
    std::string ended;  // Why the child has ended for good.
    absl::Time not_before = absl::InfinitePast();
  };

  Slot* Find(std::string_view name) const;
  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options, ParentSide::Within within);
  std::string Name(const Slot& slot) const;
  void Renew(Slot& slot, absl::Time not_before);
  void OpenDue();
  void WakeAt(absl::Time when);
  void OnActivated();
  void OnFailed(Run& run, const kj::Exception& error);
  void OnEnded(Run& run);
  void EndSlot(Slot& slot, const std::string& why, kj::Exception answer);
  void Escalate(const std::string& why);

  ActorContext& context_;
  ParentSide& parent_;
  const ChildObjectsOptions options_;
  const Supervision rules_;
  Supervisor supervisor_;
  const std::string parent_name_;
  // A placeholder timer. An actor may have only kTimersMax timers, and this reserves one for
  // Escalate(), which passes a child's failure to the parent by starting a timer that throws.
  ActorTimer place_;
  std::vector<std::unique_ptr<Slot>> slots_;  // In the order in which they were started.
  absl::Time wake_at_ = absl::InfiniteFuture();
  std::string over_;  // Why all children have ended. Empty while children may run.
  std::unique_ptr<Tasks> tasks_;
};

}  // namespace troupe
