// Task<T>: the return type of coroutines; it owns a running computation.
//
//   Task<size_t> Total(kj::Promise<size_t> a, Task<size_t> b) {
//     auto first = co_await a;
//     co_return first + co_await b;
//   }
//
// A coroutine starts at once and runs until it first waits. Dropping the Task, or the kj::Promise
// made from it, cancels the coroutine: its locals and the awaited promise are destroyed. A
// coroutine that drops its own Task runs on to its next co_await and ends there. An exception
// thrown inside reaches the awaiting side as a troupe::Error (error.h).
//
// co_await takes a kj::Promise, a Task or a kj::ForkedPromise (one branch of it); an lvalue is
// moved from. `co_await Settled(p)` waits without throwing, and returns an Outcome.
// A task's result can be taken only once, and a second attempt throws.
//
// g++ miscompiles a few statements with co_await, so the build rejects those, and says what to
// write (docs/guide/install.md). This form always works: `auto task = F(); auto result = co_await
// task;`. If a coroutine has parameters of kj types, take them by reference, and move them to a
// local variable.
//
// If a lambda is a coroutine, its captures stay in the lambda object. So keep the lambda alive
// until the task ends, or use StartTask().
//
// Threads: use a Task only on the KJ event loop that it was made on. Only the tasks of a Client
// with its own thread belong to no loop, and any thread may wait for them. If a task is canceled
// and the destructor of one of its local variables throws, the process ends.
//
// Why not kj::Promise<T> itself: g++ 12 cannot compile a coroutine whose return type has a
// destructor that may throw (GCC bug 102051).
#pragma once

#include <memory>
#include <string_view>
#include <type_traits>
#include <utility>

#include "kj/async.h"
#include "kj/common.h"
#include "kj/debug.h"
#include "kj/exception.h"
#include "kj/function.h"
#include "kj/memory.h"
#include "troupe/runtime/error.h"
#include "troupe/runtime/task_frame.h"

namespace troupe {

kj::Promise<void> ReadyNow();  // Like kj::READY_NOW, but allocates nothing.

class Completion;  // Defined in handoff.h.

namespace internal {
// These throw FAILED if `completion` is null.
void WaitFor(Completion* completion);
void CallAfter(Completion* completion, kj::Function<void()> callback);
}  // namespace internal

template <typename T>
class [[nodiscard]] Task {
 public:
  using promise_type = internal::TaskFrame<T>;

  Task(decltype(kj::READY_NOW)) requires std::is_void_v<T> : Task(ReadyNow()) {}
  // Wraps a promise. If `completion` is given, other threads can wait for it. `promise` must then
  // have its result, without any event loop, once `completion` is set.
  Task(kj::Promise<T>&& promise, Completion* completion = nullptr)
      : node_(kj::_::PromiseNode::from(kj::mv(promise))), completion_(completion) {}
  Task(Task&&) noexcept = default;
  Task& operator=(Task&&) = default;
  ~Task() noexcept {}

  operator kj::Promise<T>() && {
    RequireResult();
    return kj::_::PromiseNode::to<kj::Promise<T>>(kj::mv(node_));
  }
  kj::Promise<T> AsPromise() && { return kj::mv(*this); }

  // Runs the event loop until the task is done. Call it only from outside the loop, like
  // kj::Promise::wait(). Consumes the task.
  T Wait(kj::WaitScope& scope) {
    try {
      return kj::mv(*this).AsPromise().wait(scope);
    } catch (const kj::Exception& error) {
      Throw(error);
    }
  }

  // These two are for the calls of a Client with its own thread, and throw FAILED for any other
  // task. Both consume the task. Wait() blocks, and throws an Error if the call fails.
  // `callback` gets an Outcome<T>, on the client's thread, or at once if the call has ended. It
  // must not block.
  T Wait() {
    internal::WaitFor(completion());
    return TakeOutcome().value();
  }
  template <typename Callback>
  void Then(Callback callback) {
    Completion* const ended = completion();
    internal::CallAfter(ended, [task = kj::mv(*this), callback = kj::mv(callback)]() mutable {
      callback(task.TakeOutcome());
    });
  }

  // Returns the task's result if its coroutine has already finished with a value, and null
  // otherwise. With this, a caller can get the result without waiting for the event loop.
  kj::_::FixVoid<T>* Returned() {
    return frame_ != nullptr && node_.get() != nullptr ? frame_->Returned() : nullptr;
  }

 private:
  friend class internal::TaskFrame<T>;
  Task(internal::OwnPromiseNode node, internal::TaskFrame<T>& frame)
      : node_(kj::mv(node)), frame_(&frame) {}
  void RequireResult() const {
    if (node_.get() == nullptr)
      internal::ThrowFailed("the result of a task can be taken only once");
  }
  Completion* completion() {
    RequireResult();
    return completion_;
  }
  Outcome<T> TakeOutcome() {
    kj::_::ExceptionOr<kj::_::FixVoid<T>> result;
    internal::OwnPromiseNode(kj::mv(node_))->get(result);
    return Outcome<T>(kj::mv(result));
  }

  internal::OwnPromiseNode node_;
  Completion* completion_ = nullptr;
  internal::TaskFrame<T>* frame_ = nullptr;  // Null if the task was made from a promise.
};

// Returns true if `promise` was made from kj::READY_NOW, or by ReadyNow().
bool IsReadyNow(kj::Promise<void>& promise);

namespace internal {

// Takes `promise`, whose continuations then count as the UserCode that runs now.
Task<void> AsCurrentCode(kj::Promise<void>& promise);
// Returns the code of the nearest task that waits for the event which this thread's loop is
// running. The crash handler needs this, because a continuation that returns a promise runs outside
// of every task.
UserCode CodeThatAwaitsThisEvent();
}  // namespace internal

// Runs `work`, which returns a promise, as `code`: at once, after each wait, and when it is
// cancelled. What `work` throws becomes the error of the returned promise.
template <typename Work>
kj::Promise<void> RunAs(UserCode code, Work&& work) {
  const UserCode::Scope scope(std::move(code));
  kj::Promise<void> running = [&]() -> kj::Promise<void> {
    try {
      return work();
    } catch (...) {
      return internal::CaughtException();
    }
  }();
  if (!IsReadyNow(running)) running = internal::AsCurrentCode(running);
  return running;
}

template <typename T>
Task<T> AsTask(kj::Promise<T>&& promise) {
  return Task<T>(kj::mv(promise));
}

// How a task has ended: with a value, or with an error.
template <typename T>
class Outcome {
 public:
  explicit Outcome(kj::_::ExceptionOr<kj::_::FixVoid<T>>&& result) : value_(kj::mv(result.value)) {
    KJ_IF_MAYBE (error, result.exception) error_ = std::make_unique<Error>(kj::mv(*error));
  }
  Outcome(Outcome&&) = default;
  Outcome& operator=(Outcome&&) = default;
  ~Outcome() noexcept {}

  bool ok() const { return error_ == nullptr; }
  // Returns the value, or throws the error, as co_await would have done.
  std::add_lvalue_reference_t<T> value() & {
    if (!ok()) Throw(*error_);
    if constexpr (!std::is_void_v<T>) return *kj::_::readMaybe(value_);
  }
  T value() && {
    if (!ok()) Throw(*error_);
    return kj::_::returnMaybeVoid(kj::mv(*kj::_::readMaybe(value_)));
  }
  // Throws if ok(). To get the value of a declared error, see DeclaredError::In().
  Error& error() const {
    if (ok()) internal::ThrowFailed("error() was called, but the outcome is a value");
    return *error_;
  }

 private:
  friend class internal::SettledAwaiter<T>;
  using Value = decltype(kj::_::ExceptionOr<kj::_::FixVoid<T>>::value);
  Outcome(Value&& value, std::unique_ptr<Error> error)
      : value_(kj::mv(value)), error_(std::move(error)) {}

  Value value_;
  std::unique_ptr<Error> error_;
};

// Waits without throwing: Outcome<T> r = co_await Settled(promise); Only the cancellation of a
// workflow is thrown all the same.
template <typename T>
internal::SettledPromise<T> Settled(kj::Promise<T>&& promise) {
  return internal::SettledPromise<T>{kj::_::PromiseNode::from(kj::mv(promise))};
}
template <typename T>
internal::SettledPromise<T> Settled(kj::Promise<T>& promise) {
  return Settled(kj::mv(promise));
}
template <typename T>
internal::SettledPromise<T> Settled(Task<T>&& task) {
  return Settled(kj::mv(task).AsPromise());
}
template <typename T>
internal::SettledPromise<T> Settled(Task<T>& task) {
  return Settled(kj::mv(task));
}

inline Task<void> internal::TaskFrame<void>::get_return_object() {
  return Task<void>(Owned(), *this);
}

// Calls `make`, a function object that returns a Task. Keeps `make` alive as long as the returned
// Task.
template <typename Make>
auto StartTask(Make&& make) -> std::invoke_result_t<std::decay_t<Make>&> {
  auto kept = kj::heap<std::decay_t<Make>>(kj::fwd<Make>(make));
  auto promise = (*kept)().AsPromise();
  return promise.attach(kj::mv(kept));
}

}  // namespace troupe
