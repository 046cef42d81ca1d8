// WatchedActor: wraps the object of an actor in a test. It logs the actor's calls, timers and
// reminders, causes faults, and forwards calls to stand-ins. After each call, it deactivates the
// actor, so that the next call gets a new object (see Renewal).
//
// A WatchedActor gives the actor's object a context that forwards everything to the real context.
// So the WatchedActor knows whether the object has running timers. The node owns the WatchedActor
// like any other actor object.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "capnp/capability.h"
#include "kj/async.h"
#include "kj/memory.h"
#include "troupe/actors/actor.h"
#include "troupe/presence/presence.h"
#include "troupe/reminders/reminders.h"
#include "troupe/testing/dynamic_text.h"
#include "troupe/testing/probe.h"
#include "troupe/watches/watches.h"
#include "troupe/workflows/test_observer.h"

namespace troupe::testing {

class WatchedActor final : public ActorBase,
                           public WithReminders,
                           public WithWatches,
                           public WithPresence,
                           public workflows::TestObserver,
                           private capnp::Capability::Server {
 public:
  // `watch` must outlive this object.
  WatchedActor(Watch& watch, const Watch::Type& type);
  ~WatchedActor() noexcept(false);

  const ActorId& id() const { return id_; }
  uint64_t number() const { return number_; }  // Later objects have higher ones.
  bool pooled() const { return pooled_; }
  // Deactivates the actor as soon as possible.
  void Leave();

 private:
  class Context;
  struct Timer {
    bool over = false;            // True once a timer that fires only once has fired.
    bool of_each_object = false;  // It has a period, and OnActivate() has started it.
    ActorTimer::Work work;
    std::weak_ptr<Timer> heir;  // Whose work runs: its own, or that of a swapped object's timer.
  };

  capnp::Capability::Server& server() override { return *this; }
  ActorBase& Unwrapped() override;
  Dispatched dispatchCall(uint64_t interface_id, uint16_t method_id, AnyCall call) override;
  void SaveState(MessageRoot& out) const override;
  void LoadState(capnp::AnyPointer::Reader in) override;
  Task<void> OnActivate() override;
  Task<void> OnDeactivate() override;
  Task<void> OnReminder(const DueReminder& reminder) override;
  Task<void> OnNotice(const Notice& notice) override;
  Task<void> OnJoin(std::string user) override;
  Task<void> OnLeave(std::string user) override;
  void OnWorkflowError(std::string_view method, std::string_view id,
                       const kj::Exception& error) override;

  // Returns the actor's object, or null for a fake. Creates the object at the first call, because
  // the actor's key is not known earlier.
  ActorBase* object() const;
  Dispatched Run(uint64_t interface_id, uint16_t method_id, AnyCall call,
                 capnp::InterfaceSchema::Method method);
  Dispatched RunFake(FakeActor& fake, AnyCall call, capnp::InterfaceSchema::Method method);
  Dispatched Meet(const CallFault& fault, uint64_t interface_id, uint16_t method_id, AnyCall call,
                  capnp::InterfaceSchema::Method method);
  kj::Promise<void> Logged(TurnLog::Number turn, std::string what, kj::Promise<void> work,
                           kj::Function<std::string(ListOrder)> answer);
  enum class AndThen : uint8_t { kStays, kAnew };
  kj::Promise<void> RunOwn(std::string what, AndThen then, kj::Function<kj::Promise<void>()> work);
  kj::Promise<void> RunTimer(Timer& timer, bool once);
  void MakeRoomForANewOne();
  TurnLog::Number Begin(std::string call);
  ActorNamer Namer() const;
  void AttachObject() const;
  bool IsUsers() const;  // False for stand-ins, pools and troupe's own types.
  std::string StateText() const;
  void CheckUnchanged(const std::string& method, const std::string& before);

  // ---- For the probe, if there is one
  void Enter(std::string place, Doer::Work work, std::string text);  // A turn begins.
  bool SwapObject();
  kj::Own<CallOrigin> Tap(kj::Own<CallOrigin> origin, Deed::Kind kind = Deed::Kind::kCalls);
  kj::Promise<void> AwaitEffects();
  kj::Promise<void> Dispatch(uint64_t interface_id, uint16_t method_id, AnyCall call);
  void LoadOwn(capnp::AnyPointer::Reader in);
  void NoteErrorOf(const char* function, kj::FunctionParam<void()> work) const;
  void Note(Deed::Kind kind, std::string text) const;
  void NoteEnd(const Doer& by, const std::string& what, const std::string& shown,
               const std::string& compared);
  void NoteSaved(capnp::AnyPointer::Reader state) const;

  Watch& watch_;
  const Watch::Type& type_;
  const uint64_t number_ = ++watch_.objects_made;
  Probe* const probe_ = watch_.probe;
  const std::shared_ptr<Doer> doer_ = std::make_shared<Doer>();
  const std::shared_ptr<EndsOfEffects> effects_ = std::make_shared<EndsOfEffects>();
  mutable kj::Own<Context> passed_;
  kj::Own<ActorBase> first_;  // A swapped object that holds the handles of running timers.
  mutable kj::Own<ActorBase> own_;
  mutable ActorId id_;
  mutable bool pooled_ = false;
  mutable bool met_ = false;  // True once object() has chosen the object or the fake.
  mutable ActorBase* object_ = nullptr;
  mutable FakeActor* fake_ = nullptr;
  // The log entry of the last call or timer that may have changed the state, until that state is
  // saved. The next Save() adds the saved state to this entry.
  mutable std::optional<TurnLog::Number> unsaved_;
  mutable std::string last_saved_;  // As the log has it.
  mutable std::string last_shown_;  // The state from which the probe's story shows the next change.
  bool activating_ = false, has_children_ = false;
  bool has_untapped_refs_ = false;  // Workflows and notices bring refs whose calls no probe sees.
  std::optional<std::vector<std::weak_ptr<Timer>>> heirs_;  // Set during a swap.
  std::vector<std::weak_ptr<Timer>> timers_;
  std::vector<TurnLog::Number> open_;
  ActorTimer leaving_;
};

}  // namespace troupe::testing
