// Actor: the base classes from which you derive your actors.
//
//   class CounterActor final : public Counter::Actor {
//     Task<uint64_t> Add(uint64_t by) override { co_return state_.value += by; }
//   };
//
// For an interface marked $Troupe.actor, the code generator capnpc-troupe writes the base class
// Counter::Actor. For any other interface, derive from troupe::Actor<Counter, CounterState> and
// override the methods that Cap'n Proto declares: kj::Promise<void> add(AddContext call).
//
// While an actor is in memory, it is one object of this class, called an activation. The object
// runs one call at a time, on one event loop, so it needs no locks. The running of one call or
// timer is called a turn. A method may wait (return a promise, or a Task). Until the method
// is done, no other method that changes the actor starts. If a method throws, its changes are
// undone: the caller gets the error, and the actor continues from its last saved state, in a new
// object. The effects of an answered call survive the loss of the node.
//
// An actor outlives its objects. So create in OnActivate() what `Save` does not store, such as
// timers, and release it in OnDeactivate(). See docs/guide/state.md, time.md and failure.md.
#pragma once

#include <concepts>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "capnp/any.h"
#include "capnp/capability.h"
#include "kj/async.h"
#include "kj/debug.h"
#include "kj/function.h"
#include "troupe/actors/actor_hooks.h"
#include "troupe/actors/actor_timer.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/declarations.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/actors/provided_type.h"
#include "troupe/actors/ref.h"
#include "troupe/runtime/error.h"
#include "troupe/runtime/log.h"
#include "troupe/runtime/task.h"

namespace troupe {

// What an actor can ask of troupe, through context(). Use it only on the actor's event loop. An
// ActorContext is valid as long as the actor object exists. A $readOnly method is const, and so can
// use only the const functions.
class ActorContext {
 public:
  virtual ~ActorContext() noexcept(false) = default;

  virtual const ActorId& id() const = 0;
  const std::string& key() const { return id().key; }

  // Returns the metadata of the call that the actor runs now. It is empty in turns that no call has
  // started, such as timers. WhoCalls() in who_calls.h reads the caller from it.
  virtual CallMetadata Metadata() const = 0;

  // Returns a ref to another actor. An awaited call that may change that actor is an *effect*. From
  // its first effect on, a method runs to its end: its calls wait through overload and failovers,
  // and a replay gets their recorded answers, so none of them runs twice. The method's turn ends
  // when all its effects are answered, even those that it has not awaited. If such a call fails,
  // so does the method, unless it has had an effect: then the call becomes a dead letter.
  //
  // Timers, OnActivate(), OnDeactivate() and $readOnly methods are not replayed. An effect in them
  // fails with FAILED. Timers and OnActivate() can use Tell() instead. See docs/guarantee.md.
  template <typename Interface>
  RefOf<Interface> Get(std::string_view key, CallOptions options = {}) const {
    return Refer<Interface>(self().Origin(), key, options);
  }
  // Returns a ref to the actor that a Troupe.ActorRef names. Nothing checks that the actor has this
  // interface.
  template <HasRef Interface>
  RefOf<Interface> Get(const ActorId& actor, CallOptions options = {}) const {
    if (actor.type == 0) return RefOf<Interface>();
    return RefOf<Interface>(self().Origin(), actor, SendOptions::From(std::move(options)));
  }

  // Returns a ref to the pool of a type that keeps no state. The objects of a pool are
  // interchangeable: any of them may run a call. The call runs on this node if this node hosts the
  // type, else on another node that hosts it. If the node dies, the call runs again on another
  // node, so a call may run more than once. Calls to a pool run in no particular order. The nodes
  // need the module Pools. See docs/guide/calls.md.
  template <typename Interface>
  RefOf<Interface> Pool(CallOptions options = {}) const {
    return ReferTo<Interface>(self().Origin(), {capnp::typeId<Interface>(), PoolKey()}, options);
  }

  // Returns a key for another actor, made from this actor's key and `name`. An actor with the
  // returned key is always on the same node and event loop as this actor, also after failovers and
  // moves. The types of the two actors must have the same role, and be kept in the same way,
  // such as durable. See KeyBeside() in actor_id.h.
  virtual std::string KeyBeside(std::string_view name) const = 0;

  // Returns an object for one-way calls: nobody waits for their answers. A one-way call is sent
  // once the changes of this turn are replicated, and never if the turn fails. The call takes
  // effect exactly once, even if nodes die meanwhile. If the callee throws, the call is
  // kept as a *dead letter*, which an operator can retry. Several one-way
  // calls to one callee run one after another, in the order in which they were made.
  //
  // Throws FAILED above 4 MiB for a call or 64 MiB for a turn. Throws OVERLOADED if too many calls
  // wait for the callee, but never after an effect (docs/channels.md, C5).
  //
  //   context().Tell<Account>("bob").Deposit(5);
  //   context().Tell(ref).Deposit(5);
  //
  // Calls to an observer, which is an object in a client (observer.h), are an exception. They
  // are not retried after an error. docs/semantics.md says when such a call may run twice.
  template <HasRef Interface>
  typename Interface::Tell Tell(std::string_view key, TellOptions options = {}) {
    return typename Interface::Tell(
        OneWayRef({capnp::typeId<Interface>(), std::string(CheckUserKey(key))}, options));
  }
  template <std::derived_from<AnyRef> Ref>
  typename Ref::Interface::Tell Tell(const Ref& ref, TellOptions options = {}) {
    return typename Ref::Interface::Tell(OneWayRef(ref.id(), options));
  }

  // Starts a timer. When the timer fires, `work` runs as a separate turn, which waits in the
  // mailbox like a call. A timer never has two turns at once. `work` may return nothing, a promise
  // or a Task. Timers are not replicated: a timer ends when its handle or the actor object is
  // destroyed. If `work` throws, that counts as a failure of the actor (see Supervision in
  // actor_options.h).
  template <typename Work>
  ActorTimer StartTimer(TimerOptions options, Work work) {
    return AddTimer(options, [work = std::move(work)]() mutable -> kj::Promise<void> {
      if constexpr (std::is_void_v<decltype(work())>) {
        work();
        return kj::READY_NOW;
      } else {
        return work();
      }
    });
  }

  // Runs `work` on another thread and returns its result. Use it for blocking calls and long
  // computations, which would otherwise hold up all actors of the event loop. The turn waits for
  // the result, as it waits for the answer to a call. `work` must take its data by value, and must
  // not use the actor object or refs, because `work` runs on another thread and may outlive the
  // object. Rejects with what `work` throws.
  //
  // A replay of the method gets the recorded result if that is a number, an enum, or a std::string
  // of up to 8 MiB. Otherwise `work` runs again, and must return the same if an effect depends on
  // it.
  template <typename Work>
  Task<std::invoke_result_t<Work&>> Offload(Work work) const {
    using Result = std::invoke_result_t<Work&>;
    if constexpr (std::is_void_v<Result>) {
      return self().RunElsewhere(kj::mv(work), nullptr);
    } else if constexpr (std::is_same_v<Result, std::string>) {
      auto text = std::make_shared<std::string>();
      return self()
          .RunElsewhere([text, work = kj::mv(work)]() mutable { *text = work(); }, text)
          .then([text] { return std::move(*text); });
    } else if constexpr (std::is_arithmetic_v<Result> || std::is_enum_v<Result>) {
      auto bytes = std::make_shared<std::string>();
      auto run = [bytes, work = kj::mv(work)]() mutable {
        const Result result = work();
        bytes->assign(reinterpret_cast<const char*>(&result), sizeof result);
      };
      return self().RunElsewhere(kj::mv(run), bytes).then([bytes] {
        Result result = {};
        bytes->copy(reinterpret_cast<char*>(&result), sizeof result);
        return result;
      });
    } else {
      auto result = std::make_shared<std::optional<Result>>();
      return self()
          .RunElsewhere([result, work = kj::mv(work)]() mutable { result->emplace(work()); },
                        nullptr)
          .then([result]() -> Result { return kj::mv(**result); });
    }
  }

  // Pauses the method. The actor runs nothing else meanwhile. To let the actor run other calls
  // during the pause, use a timer instead.
  virtual Task<void> Sleep(absl::Duration duration) const = 0;

  // Destroys the actor object once the changes of the current turn are replicated. The actor keeps
  // its state. Waiting and later calls run in a new object. May only be called within a turn.
  // Does nothing in OnActivate() while other turns wait, because they might never run.
  virtual void Deactivate() = 0;
  // Like Deactivate(), but also deletes the actor's state and all that modules keep for it, such as
  // its reminders. The next call starts with empty state. The answers for clients are kept as
  // long as usual, so that retries still get their answers.
  virtual void Erase() = 0;

  // Returns the time of day that most nodes' clocks show, or virtual time in a simulation. Within a
  // method, reminder or notice, it advances only when an awaited call, request, sleep or offload
  // ends, and a replay gets the same values. So you may pass it to other actors, which is not safe
  // with absl::Now().
  virtual absl::Time Now() const = 0;
  // Returns 64 random bits that outsiders cannot predict. A replay gets the same ones.
  virtual uint64_t Random() const = 0;
  // Returns 128 bits from Random() as 32 hexadecimal digits, for example as the key of a new actor.
  std::string RandomId() const { return Id128{Random(), Random()}.ToString(); }

  virtual const Log& log() const = 0;

  // Returns the object of the class `T` that the program has provided (Registry::Provide()), such
  // as its configuration or a pool of connections. Throws if there is none: see
  // Declarations::Uses(). The object outlives the actor and its Offload() jobs. All actors of the
  // node share it, on several threads. troupe does not record what you do with it, so a replay does
  // that again.
  template <typename T>
  T& Use() const {
    (void)&internal::kIsUsed<T>;
    return *static_cast<T*>(FindProvided(ProvidedType::Of<T>()));
  }

 private:
  friend class ModuleContext;  // Every ActorContext is one of these.
  ActorContext() = default;
  // The const functions leave the actor as it is, but troupe still notes what they do.
  ActorContext& self() const { return const_cast<ActorContext&>(*this); }
  AnyRef OneWayRef(ActorId actor, TellOptions options) {
    return {OneWayOrigin(), std::move(actor),
            SendOptions{.ignores_declared_errors = options.ignore_declared_errors}};
  }

  virtual void* FindProvided(ProvidedType type) const = 0;
  virtual kj::Own<CallOrigin> Origin() = 0;
  virtual kj::Own<CallOrigin> OneWayOrigin() = 0;
  virtual ActorTimer AddTimer(TimerOptions options, ActorTimer::Work work) = 0;
  virtual kj::Promise<void> RunElsewhere(kj::Function<void()> work,
                                         std::shared_ptr<std::string> result) = 0;
};

// What all actors have, whatever their interface is.
class ActorBase : public ActorHooks {
 public:
  // Runs as the first turn of each new object, after Load(). An actor gets a new object at its
  // first turn, and after a failed turn. OnActivate() may change the actor, read others and tell
  // them, but not await a change. If it throws, the waiting calls are refused with that error, and
  // this counts as a failure of the actor (see Supervision in actor_options.h).
  virtual Task<void> OnActivate() { return kj::READY_NOW; }

  // Runs as the last turn of an object that ends in an orderly way: because the object is idle or
  // has called Deactivate(), or because its shard moves to another node. OnDeactivate() is not
  // called after a crash or a failed turn. If it takes longer than kDeactivateLimit, its changes
  // are undone. Errors that it throws are logged.
  virtual Task<void> OnDeactivate() { return kj::READY_NOW; }

 protected:
  // Throws FAILED in the constructor, where the object does not know yet which actor it belongs to.
  ActorContext& context() { return AttachedContext(); }
  const ActorContext& context() const { return AttachedContext(); }
};

// Adds the actor's interface. Derive from a generated class or from Actor below, not from this one.
template <typename Interface>
class ActorOf : public Interface::Server, public ActorBase {
 public:
  using ActorInterface = Interface;

 protected:
  template <typename T>
  using Task = ::troupe::Task<T>;

  // Returns a ref to this actor. Calls by this ref wait in the mailbox like the calls of any other
  // caller. If a turn calls its own actor and waits for the answer, that is a call cycle, and the
  // call fails. Do not call Self() in the constructor.
  RefOf<Interface> Self() const { return context().template Get<Interface>(context().key()); }
  typename Interface::Client thisCap() { return Self(); }

 private:
  capnp::Capability::Server& server() final { return *this; }
};

// The base class of an actor whose interface has no generated class. `State` is the struct that
// Save() writes. It is void if the actor has no state to save.
template <typename Interface, typename State = void>
class Actor : public ActorOf<Interface> {
 protected:
  // Writes the whole state of the actor to `out`, except for what modules keep. Called
  // between turns. Must not change the actor.
  virtual void Save(typename State::Builder out) const = 0;
  // Reads the state that Save() wrote. Called once, before the first turn, if a state is stored. If
  // Load() throws, the waiting calls fail with that error, and the stored state stays unchanged.
  virtual void Load(typename State::Reader in) = 0;

 private:
  void SaveState(MessageRoot& out) const final { Save(out.Init<State>()); }
  void LoadState(capnp::AnyPointer::Reader in) final { Load(in.template getAs<State>()); }
};

template <typename Interface>
class Actor<Interface, void> : public ActorOf<Interface> {
 private:
  void SaveState(MessageRoot&) const final {}
  void LoadState(capnp::AnyPointer::Reader in) final {
    if (in.isNull()) return;
    internal::ThrowFailed(
        "it has a state, but its type has none in this program: name the struct of the "
        "state again, or erase the actor");
  }
};

using AnyCall = capnp::CallContext<capnp::AnyPointer, capnp::AnyPointer>;
using Dispatched = capnp::Capability::Server::DispatchCallResult;

// The base class of generated classes such as Counter::Actor.
template <typename Interface, typename State = void>
class TypedActor : public Actor<Interface, State> {
 public:
  Dispatched dispatchCall(uint64_t interface_id, uint16_t method_id, AnyCall call) final {
    using Base = typename Interface::Actor;
    return Base::Dispatch(static_cast<Base&>(*this), interface_id, method_id, call);
  }

 protected:
  // Returns the error for a call of a method that the interface does not have.
  Dispatched UnknownMethod(uint64_t interface_id, uint16_t method_id, AnyCall call) {
    return Interface::Server::dispatchCall(interface_id, method_id, call);
  }
};

// The base class of generated classes whose state can be a plain C++ value (docs/guide/state.md).
template <typename Interface, typename State, typename StateValue>
class ActorWithState : public TypedActor<Interface, State> {
 public:
  using WithState = ActorWithState;
  // Override both to keep the state in members of your own.
  void Save(typename State::Builder out) const override { state_.Write(out); }
  void Load(typename State::Reader in) override { state_ = StateValue::Read(in); }

 protected:
  StateValue state_;  // The only member that troupe stores, after each turn.
};

}  // namespace troupe
