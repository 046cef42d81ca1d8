// ActorHooks: the functions by which troupe runs an actor's object. MessageRoot: where the object
// writes its state or its results.
//
// Every actor inherits the hooks through ActorBase (actor.h), whose subclasses implement them. Only
// the core, and modules that run objects by themselves, call them, on the actor's event loop.
#pragma once

#include <cstdint>

#include "capnp/any.h"
#include "capnp/capability.h"
#include "troupe/runtime/error.h"
#include "troupe/runtime/this_thread.h"

namespace troupe {

class ActorBase;
class ActorContext;
class ModuleContext;

class MessageRoot {
 public:
  // Returns the root with its default values. Call it once. Costs little for a struct without
  // pointers, that is, with only numbers, bools and enums.
  template <typename Struct>
  typename Struct::Builder Init() {
    using Layout = typename Struct::_capnpPrivate;
    return InitStruct(Layout::dataWordSize, Layout::pointerCount).template as<Struct>();
  }

  // For a root of any kind. A builder from Init() is no longer valid afterwards.
  virtual capnp::AnyPointer::Builder root() = 0;

 protected:
  ~MessageRoot() = default;
  virtual capnp::AnyStruct::Builder InitStruct(uint16_t data_words, uint16_t pointers) = 0;
};

class ActorHooks {
 public:
  virtual ~ActorHooks() noexcept(false) = default;

  virtual capnp::Capability::Server& server() = 0;  // Dispatches calls to the methods.
  virtual void SaveState(MessageRoot& out) const = 0;
  virtual void LoadState(capnp::AnyPointer::Reader in) = 0;
  // Returns the object of the user's class. That is this object, unless a test kit has wrapped it.
  virtual ActorBase& Unwrapped();
  // Called after the constructor. `context` must outlive the object.
  void Attach(ActorContext& context) {
    context_ = &context;
    thread_ = internal::ThisThread();
  }

 private:
  friend class ActorBase;
  friend ModuleContext& ContextOf(const ActorBase& actor);
  ActorHooks() = default;

  ActorContext& AttachedContext() const {
    if (thread_ != internal::ThisThread()) RefuseContext();
    return *context_;
  }
  [[noreturn, gnu::cold]] void RefuseContext() const;

  uintptr_t thread_ = 0;  // The thread of the actor's event loop. It is 0 until Attach().
  ActorContext* context_ = nullptr;
};

}  // namespace troupe
