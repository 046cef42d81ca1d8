// Owning(): adapts an application's function that makes actor objects to what a node stores.
#pragma once

#include <memory>
#include <type_traits>
#include <utility>

#include "kj/memory.h"
#include "troupe/runtime/error.h"

namespace troupe::internal {

// Returns a function that calls `make`, and returns the object as a kj::Own. The std::unique_ptr
// gives it up, because it would end the process if the actor's destructor threw.
template <typename ActorClass, typename Factory>
auto Owning(Factory make) {
  static_assert(std::is_convertible_v<std::invoke_result_t<Factory&>, std::unique_ptr<ActorClass>>,
                "this function must return std::make_unique<A>(...), for the actor's class A");
  return [make = std::move(make)]() mutable -> kj::Own<ActorClass> {
    ActorClass* const object = std::unique_ptr<ActorClass>(make()).release();
    if (object == nullptr) ThrowFailed("the function that makes this actor has returned null");
    return kj::attachRef(*object, kj::defer([object] { delete object; }));
  };
}

}  // namespace troupe::internal
