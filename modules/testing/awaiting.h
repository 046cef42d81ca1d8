// Awaiting: the functions with which a test waits for a call. It is a base class of Harness and
// LocalNode.
//
// The template argument Self is the derived class. It must have kAwaitLimit, TryAwait(promise,
// limit), which returns nullopt when the limit has passed, and ThrowStillWaiting(limit).
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/task.h"

namespace troupe::testing {

template <typename Self>
class Awaiting {
 public:
  // Lets time pass until the promise is done, and returns its value. Throws the promise's error, or
  // an explanation if `limit` passes first.
  template <typename T>
  T Await(kj::Promise<T> promise, absl::Duration limit = Self::kAwaitLimit) {
    auto value = self().TryAwait(kj::mv(promise), limit);
    if (!value) self().ThrowStillWaiting(limit);
    return std::move(*value);
  }
  void Await(kj::Promise<void> promise, absl::Duration limit = Self::kAwaitLimit) {
    Await(promise.then([] { return true; }), limit);
  }
  template <typename T>
  T Await(Task<T> task, absl::Duration limit = Self::kAwaitLimit) {
    return Await(kj::mv(task).AsPromise(), limit);
  }

  // Waits for a call that must fail, and returns the error message, or "(no error)" if the call
  // succeeds.
  template <typename Awaitable>
  std::string Fails(Awaitable call) {
    auto error = ErrorOf(kj::mv(call));
    return error ? error->what() : "(no error)";
  }
  // Waits for a call that must fail, and returns the error, or nullopt if the call succeeds.
  template <typename T>
  std::optional<Error> ErrorOf(kj::Promise<T> promise) {
    using Maybe = std::optional<Error>;
    return Await(promise.then([](auto&&...) -> Maybe { return std::nullopt; },
                              [](kj::Exception&& e) -> Maybe { return Error(kj::mv(e)); }));
  }
  template <typename T>
  std::optional<Error> ErrorOf(Task<T> task) {
    return ErrorOf(kj::mv(task).AsPromise());
  }

 private:
  Self& self() { return static_cast<Self&>(*this); }
};

}  // namespace troupe::testing
