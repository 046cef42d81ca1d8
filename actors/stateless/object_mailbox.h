// ObjectMailbox: runs the calls to one object without stored state: an observer, a child, or an
// object of a pool. Runs one call at a time, in order of arrival.
//
// Used on one event loop only. There are no stored answers and no retries. Each call is answered
// once: by the object, or at once with an error if the object has ended or too many calls wait.
// Calls that arrive before Open() wait for the object.
#pragma once

#include <cstddef>
#include <deque>
#include <string>

#include "kj/async.h"
#include "kj/function.h"
#include "kj/refcount.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/method_context.h"
#include "troupe/actors/calls/turn_slice.h"
#include "troupe/runtime/host.h"

namespace troupe {

// How many calls may wait for one object. Further calls fail with OVERLOADED.
inline constexpr size_t kObjectMailboxMax = 1024;
// Limit for the total size of the parameters of all calls that wait for one object.
inline constexpr size_t kObjectMailboxBytesMax = 64 << 20;

class ObjectMailbox final : public kj::Refcounted {
 public:
  // The owner of the object. Not called after End() or Abandon().
  class Owner {
   public:
    // Called when a call to the object has failed, after its caller has got the error. Also called
    // when other work (see Run()) has failed; `call` is then null.
    virtual void OnError(const InboundCall* call, const kj::Exception& error) = 0;
    virtual void OnIdle() {}                                   // Nothing runs or waits any more.
    virtual const ActorType* type() const { return nullptr; }  // Only a pool has one.

   protected:
    ~Owner() = default;
  };

  // `host`, `owner`, and everything that `origin` refers to, must live until End() is called.
  // `name` is for error messages, such as "observer 7". If the object gets a ref to an actor as a
  // parameter, `origin` sends the calls that are made through this ref. On a worker, the object
  // takes turns with the actors by `slice`. In a client program, `slice` is null. `code` is blamed
  // if the object crashes (runtime/user_code.h). But during a call, the code that has made the call
  // is blamed, so that only its own call fails, and no actor is suspended.
  ObjectMailbox(Host& host, std::string name, kj::Own<CallOrigin> origin, Owner& owner,
                TurnSlice* slice = nullptr, UserCode code = {});

  void Open(kj::Own<ActorBase> object);  // Takes the object, and begins to run its calls.
  ActorBase& object() { return *object_; }

  void Deliver(kj::Own<InboundCall> call);
  // Returns true if a call with `bytes` bytes of parameters would be refused now.
  bool full(size_t bytes) const;
  // Run() adds `work` at the end of the queue of waiting calls, RunFirst() at the front. Both
  // functions accept `work` even if the mailbox is full, so the caller must limit the amount of
  // work.
  using Work = kj::Function<kj::Promise<void>()>;
  void Run(Work work);
  void RunFirst(Work work);

  // The call whose method is running. Null if no call is running.
  const InboundCall* running() const { return open_.get(); }

  InboundCall* oldest();  // The running call, or else the next one, or null.
  // When the running call or work has begun. InfiniteFuture if nothing runs.
  absl::Time begun() const { return begun_; }
  // Answers all calls with `why`, also the running one. No calls may be delivered after End(). The
  // object stays until Drop().
  void End(const kj::Exception& why);
  // Destroys the object and cancels its running method. Must not be called from within that method.
  void Drop();
  // Destroys the object and drops all calls without an answer. Used when the event loop ends.
  void Abandon();
  bool ended() const { return ended_; }
  bool busy() const { return busy_; }

 private:
  struct Item {
    kj::Own<InboundCall> call;  // The call to run. Null if `work` must run instead.
    Work work = {};
    UserCode caller = {};
  };

  void Proceed();
  Task<void> RunAll();
  Task<void> RunOne(InboundCall& call, const UserCode& code);
  void Finish(CallOutcome&& outcome);

  Host& host_;
  const std::string name_;
  kj::Own<CallOrigin> origin_;
  Owner& owner_;
  TurnSlice* const slice_;
  const UserCode code_;
  kj::Own<ActorBase> object_;  // Null before Open() and after Drop().
  std::deque<Item> waiting_;
  size_t waiting_bytes_ = 0;
  kj::Own<InboundCall> open_;  // The running call, or null.
  absl::Time begun_ = absl::InfiniteFuture();
  bool busy_ = false;  // RunAll() is running.
  bool ended_ = false;
  kj::Promise<void> running_ = nullptr;
};

}  // namespace troupe
