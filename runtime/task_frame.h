// TaskFrame: the promise object of a Task's coroutine, inside the coroutine's frame.
//
// A TaskFrame is both the kj::PromiseNode that the Task owns and the kj Event that resumes the
// coroutine when the awaited promise is ready. Disposing of the TaskFrame destroys the coroutine.
// If the coroutine is running at that moment, the event loop destroys it later, once it has
// suspended.
//
// Threads: use a TaskFrame only on the event loop that it was made on. This file uses internals of
// KJ (kj::_), and was tested with Cap'n Proto 0.9.2 and 1.1.0.
#pragma once

#include <coroutine>
#include <cstdint>
#include <cstring>
#include <memory>
#include <type_traits>
#include <utility>

#include "kj/async.h"
#include "kj/exception.h"
#include "kj/memory.h"
#include "troupe/runtime/error.h"
#include "troupe/runtime/kj_version.h"
#include "troupe/runtime/recycled.h"
#include "troupe/runtime/task_group.h"
#include "troupe/runtime/user_code.h"

namespace troupe {

template <typename T>
class Task;
template <typename T>
class Outcome;

namespace internal {

template <typename T>
struct SettledPromise {
  OwnPromiseNode node;
  ~SettledPromise() noexcept {}
};

struct [[nodiscard]] TaskFailure {
  std::unique_ptr<kj::Exception> exception;
  ~TaskFailure() noexcept {}
};

class TaskFrameBase;

// Moves the result out of the ready `node`. Also destroys the node, so that all it holds is
// released before its waiter goes on.
void TakeResultOf(OwnPromiseNode& node, kj::_::ExceptionOrValue& result) noexcept;

// Holds the awaited promise, and later its error. A coroutine's frame has such an object for each
// co_await. So the error, which takes 400 bytes, is kept on the heap.
class AwaitedNode {
 public:
  AwaitedNode(TaskFrameBase& frame, OwnPromiseNode node);
  KJ_DISALLOW_COPY(AwaitedNode);

  bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<>) noexcept;
  virtual void TakeResult() noexcept = 0;
  void Trace(kj::_::TraceBuilder& builder, bool stop_at_next_event);

 protected:
  ~AwaitedNode() noexcept;
  void TakeResultInto(kj::_::ExceptionOrValue& result) noexcept;  // Moves its error to error_.
  [[noreturn]] void ThrowError();
  [[gnu::cold]] void ThrowIfCancellation();

  std::unique_ptr<Error> error_;

 private:
  TaskFrameBase& frame_;
  OwnPromiseNode node_;
};

class TaskFrameBase : public FrameNode, public FrameEvent, public Recycled {
 public:
  TaskFrameBase(std::coroutine_handle<> handle, kj::_::ExceptionOrValue& result)
      : handle_(handle), result_(result) {}
  ~TaskFrameBase() noexcept {}

  // The coroutine starts at once. This awaiter only learns where the coroutine's frame begins.
  struct Start : std::suspend_always {
    TaskFrameBase& frame;
    bool await_suspend(std::coroutine_handle<> handle) const noexcept {
      if (handle != frame.handle_) [[unlikely]]
        frame.CorrectHandle(handle);
      return false;
    }
  };
  Start initial_suspend() noexcept { return {{}, *this}; }
  auto final_suspend() noexcept {
    on_ready_.arm();
    return std::suspend_always{};
  }
  // Called when the coroutine has thrown an exception. The exception becomes the task's result.
  void unhandled_exception() noexcept;

  // Sets the promise that the coroutine waits for. The coroutine resumes when that promise is
  // ready.
  void Await(AwaitedNode& awaited) noexcept { awaited_ = &awaited; }
  // Ends the task with an error. The coroutine stays suspended and never resumes.
  void EndWith(kj::Exception&& exception) noexcept;
  OwnPromiseNode Owned() { return OwnNode(*this); }
  // KJ calls this when the owner has dropped the task.
  void destroy() final;

  void onReady(kj::_::Event* event) noexcept override { on_ready_.init(event); }
  void tracePromise(kj::_::TraceBuilder& builder, bool stop_at_next_event) override;
  void traceEvent(kj::_::TraceBuilder& builder) override;

 protected:
  kj::Maybe<kj::Own<kj::_::Event>> fire() override;
  // Called if a task has ended without a value. Sets an error if it has none either, because g++
  // does not warn if a coroutine lacks its co_return.
  [[gnu::cold]] void ExpectException() noexcept;

  TaskGroup::Note unawaited_;  // The task's error, until somebody takes the result.

 private:
  void AddError(kj::Exception&& error) noexcept;

  // A coroutine's frame should begin with the addresses of its functions to resume and to destroy
  // it. But if a function has no local variable, g++ 12.2 puts the value of `if (co_await x)` in
  // front of them (GCC bug 106188), and a std::coroutine_handle would jump to that value.
  using FrameFunction = void (*)(void* frame);
  [[gnu::cold]] void CorrectHandle(std::coroutine_handle<> handle) noexcept;
  const FrameFunction* functions() const;

  std::coroutine_handle<> handle_;
  kj::_::ExceptionOrValue& result_;
  AwaitedNode* awaited_ = nullptr;
  OnReadyEvent on_ready_;
  const UserCode code_ = UserCode::Current();
  const TaskGroup group_ = TaskGroup::Current();
  bool running_ = false;
  bool dropped_while_running_ = false;
  uint16_t functions_offset_ = 0;  // In bytes, from the beginning of the frame.
};

// Also holds the value of the promise. The value must be in the frame, because if one expression
// has two co_await, g++ calls await_resume() of the first only after the second wait.
template <typename T>
class AwaiterBase : public AwaitedNode {
 public:
  using AwaitedNode::AwaitedNode;

 protected:
  using Result = kj::_::ExceptionOr<kj::_::FixVoid<T>>;
  ~AwaiterBase() noexcept {}

  decltype(Result::value) value_;

 private:
  void TakeResult() noexcept final {
    Result result;
    TakeResultInto(result);
    value_ = kj::mv(result.value);
  }
};

template <typename T>
class Awaiter final : public AwaiterBase<T> {
 public:
  using AwaiterBase<T>::AwaiterBase;
  T await_resume() {
    if (this->error_ != nullptr) this->ThrowError();
    return kj::_::returnMaybeVoid(kj::mv(*kj::_::readMaybe(this->value_)));
  }
};

template <typename T>
class SettledAwaiter final : public AwaiterBase<T> {
 public:
  using AwaiterBase<T>::AwaiterBase;
  Outcome<T> await_resume() {
    if (this->error_ != nullptr) this->ThrowIfCancellation();
    return Outcome<T>(kj::mv(this->value_), std::move(this->error_));
  }
};

class FailureAwaiter {
 public:
  FailureAwaiter(TaskFrameBase& frame, std::unique_ptr<kj::Exception> exception)
      : frame_(frame), exception_(kj::mv(exception)) {}
  ~FailureAwaiter() noexcept {}
  bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<>) noexcept { frame_.EndWith(kj::mv(*exception_)); }
  [[noreturn]] void await_resume() const noexcept { __builtin_unreachable(); }

 private:
  TaskFrameBase& frame_;
  std::unique_ptr<kj::Exception> exception_;
};

// Defines what co_await accepts inside a Task.
class TaskFrameAwaits : public TaskFrameBase {
 public:
  using TaskFrameBase::TaskFrameBase;

  template <typename U>
  Awaiter<U> await_transform(kj::Promise<U>&& promise) {
    return {*this, PromiseNode::from(kj::mv(promise))};
  }
  template <typename U>
  Awaiter<U> await_transform(kj::Promise<U>& promise) {
    return await_transform(kj::mv(promise));
  }
  template <typename U>
  Awaiter<U> await_transform(Task<U>&& task) {
    return await_transform(kj::mv(task).AsPromise());
  }
  template <typename U>
  Awaiter<U> await_transform(Task<U>& task) {
    return await_transform(kj::mv(task));
  }
  template <typename U>
  Awaiter<U> await_transform(kj::ForkedPromise<U>& forked) {
    return await_transform(forked.addBranch());
  }
  template <typename U>
  SettledAwaiter<U> await_transform(SettledPromise<U>&& settled) {
    return {*this, kj::mv(settled.node)};
  }
  template <typename U>
  SettledAwaiter<U> await_transform(SettledPromise<U>& settled) {
    return await_transform(kj::mv(settled));
  }
  FailureAwaiter await_transform(TaskFailure&& failure) {
    return {*this, kj::mv(failure.exception)};
  }
};

// Returns null if `result` has an exception, or no value yet.
template <typename T>
T* ValueOf(kj::_::ExceptionOr<T>& result) {
  if (result.exception != nullptr) return nullptr;
  KJ_IF_MAYBE (value, result.value) return value;
  return nullptr;
}

template <typename T>
class TaskFrame final : public TaskFrameAwaits {
 public:
  TaskFrame() : TaskFrameAwaits(std::coroutine_handle<TaskFrame>::from_promise(*this), result_) {}
  ~TaskFrame() noexcept {}

  // Padding may lie in front of a promise object with a large alignment. CorrectHandle() knows it
  // by its zeros.
  [[gnu::always_inline]] static void* operator new(size_t bytes) {
    void* const frame = Recycled::operator new(bytes);
    return alignof(T) > alignof(void*) ? std::memset(frame, 0, bytes) : frame;
  }
  [[gnu::always_inline]] static void operator delete(void* frame, size_t bytes) {
    Recycled::operator delete(frame, bytes);
  }

  Task<T> get_return_object() { return Task<T>(Owned(), *this); }
  T* Returned() { return ValueOf(result_); }
  template <typename U = T>
  void return_value(U&& value) {
    result_.value = T(std::forward<U>(value));
  }
  void get(kj::_::ExceptionOrValue& output) noexcept override {
    if (result_.value == nullptr) ExpectException();
    unawaited_.Withdraw();
    output.as<T>() = kj::mv(result_);
  }

 private:
  kj::_::ExceptionOr<T> result_;
};

template <>
class TaskFrame<void> final : public TaskFrameAwaits {
 public:
  TaskFrame() : TaskFrameAwaits(std::coroutine_handle<TaskFrame>::from_promise(*this), result_) {}
  ~TaskFrame() noexcept {}

  inline Task<void> get_return_object();
  kj::_::Void* Returned() { return ValueOf(result_); }
  void return_void() { result_.value = kj::_::Void(); }
  void get(kj::_::ExceptionOrValue& output) noexcept override {
    unawaited_.Withdraw();
    output.as<kj::_::Void>() = kj::mv(result_);
  }

 private:
  kj::_::ExceptionOr<kj::_::Void> result_;
};

}  // namespace internal
}  // namespace troupe
