// DirectRead: a call of a $readOnly method that passes its parameters and results as C++ values,
// without a message, an id or a mailbox.
//
// Only for the code that capnpc-troupe generates. For one event loop only. A read can be direct if
// the callee is in the caller's shard, is in memory, has nothing else to do, and if no interceptor
// has to see the call. Otherwise the generated code makes an ordinary call. A direct read follows
// the rules for local calls (docs/protocol.md P6.24).
#pragma once

#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "absl/time/time.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/any_ref.h"
#include "troupe/runtime/task.h"

namespace troupe {

class DirectRead {
 public:
  // Runs the method directly, if that is possible, and returns true. The arguments are those of
  // OutCall.
  bool Try(const AnyRef& ref, uint64_t interface_id, uint16_t method_id,
           absl::Duration deadline = absl::ZeroDuration());

  // ---- For the activation of the callee

  const ActorId* target = nullptr;
  uint64_t generated_interface = 0;  // Run() needs an object of the class generated for this id.
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  absl::Duration limit;  // The time limit of the call.
  // Runs the method. Returns kj::READY_NOW if the method has returned without waiting.
  virtual kj::Promise<void> Run(ActorBase& actor) = 0;
  // Set if the method has waited or failed. Resolves when the caller may use the results.
  kj::Maybe<kj::Promise<void>> answered;

 protected:
  ~DirectRead() noexcept {}
};

template <typename Actor, typename Method, typename Task>
class TypedDirectRead;

template <typename Actor, typename Method, typename T>
class TypedDirectRead<Actor, Method, Task<T>> final : public DirectRead {
 public:
  explicit TypedDirectRead(Method method) : method_(std::move(method)) {
    generated_interface = capnp::typeId<typename Actor::ActorInterface>();
  }

  // Returns the method's result. Must be called once, after Try() has returned true.
  Task<T> Result() {
    KJ_IF_MAYBE (promise, answered) {
      if constexpr (std::is_void_v<T>) {
        return kj::mv(*promise);
      } else {
        return promise->then([later = std::move(later_)] { return std::move(**later); });
      }
    }
    return std::move(*returned_);
  }

 private:
  kj::Promise<void> Run(ActorBase& actor) override {
    Task<T> task = method_(static_cast<Actor&>(actor));
    if (task.Returned() != nullptr) {
      returned_.emplace(std::move(task));
      return kj::READY_NOW;
    }
    if constexpr (std::is_void_v<T>) {
      return std::move(task).AsPromise().then([] {});  // Never counts as kj::READY_NOW.
    } else {
      later_ = std::make_shared<std::optional<T>>();
      return std::move(task).AsPromise().then(
          [later = later_](T&& value) { later->emplace(std::move(value)); });
    }
  }

  Method method_;
  std::optional<Task<T>> returned_;
  std::shared_ptr<std::optional<kj::_::FixVoid<T>>> later_;  // The result of a method that waits.
};

// `method` calls a method of the class Interface::Actor, and returns its Task.
template <typename Interface, typename Method>
auto ReadOf(Method method) {
  using Actor = typename Interface::Actor;
  return TypedDirectRead<Actor, Method, std::invoke_result_t<Method, Actor&>>(std::move(method));
}

}  // namespace troupe
