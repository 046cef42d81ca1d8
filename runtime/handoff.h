// Handoff<T>: carries one result from an event loop to another thread, which needs no loop.
// Completion: the moment at which that result is there.
//
// Thread-safe. The receiver gets a Task (task.h).
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>

#include "kj/function.h"
#include "troupe/runtime/task.h"
#include "troupe/runtime/this_thread.h"

namespace troupe {

struct ThreadOwner;

class Completion {
 public:
  static Completion& Past();  // Returns a completion that is set already.

  void Set();
  // This and the next two throw FAILED in a child of fork(), where nobody would call Set().
  void Wait();
  // Call only one of these two, and only once. `callback` runs within Set(), or at once if Set()
  // was called already. An exception from it is logged. WhenSet() needs an event loop.
  void Then(kj::Function<void()> callback);
  kj::Promise<void> WhenSet();

 private:
  void RequireOwnProcess() const;

  const internal::ProcessMark process_;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool set_ = false;
  kj::Maybe<kj::Function<void()>> callback_;
  std::shared_ptr<const ThreadOwner> owner_;  // Its log gets the exception of a late callback.
};

namespace internal {
kj::Exception HandoffDropped();
}

// The sender's end. If it is destroyed without a result, the receiver gets DISCONNECTED.
template <typename T>
class Handoff {
 public:
  Handoff() : shared_(std::make_shared<Shared>()) {}
  Handoff(Handoff&&) = default;
  ~Handoff() {
    if (shared_ != nullptr) Send({false, internal::HandoffDropped()});
  }

  // Returns the receiver's end. Call this once. completion() lives as long as the promise.
  kj::Promise<T> Receiver() const {
    return kj::_::PromiseNode::to<kj::Promise<T>>(internal::OwnNode(*new Node(shared_)));
  }
  Completion* completion() const { return shared_.get(); }

  // Sends the outcome of `promise`.
  static Task<void> Forward(Handoff to, Task<T> promise) {
    auto outcome = co_await Settled(promise);
    if (!outcome.ok()) {
      to.Send({false, kj::mv(outcome.error())});
    } else if constexpr (std::is_void_v<T>) {
      to.Send(kj::_::Void());
    } else {
      to.Send(kj::mv(outcome.value()));
    }
  }

 private:
  using Result = kj::_::ExceptionOr<kj::_::FixVoid<T>>;
  struct Shared : Completion {
    ~Shared() noexcept {}
    Result result;
  };

  class Node final : public internal::FrameNode {
   public:
    explicit Node(std::shared_ptr<Shared> shared) : shared_(std::move(shared)) {}

   private:
    void destroy() override { delete this; }
    void onReady(kj::_::Event* event) noexcept override {
      if (awaited_.get() == nullptr) awaited_ = PromiseNode::from(shared_->WhenSet());
      awaited_->onReady(event);
    }
    void get(kj::_::ExceptionOrValue& out) noexcept override {
      out.as<kj::_::FixVoid<T>>() = kj::mv(shared_->result);
    }
    void tracePromise(kj::_::TraceBuilder&, bool) override {}

    const std::shared_ptr<Shared> shared_;
    internal::OwnPromiseNode awaited_;  // Null unless the receiver waits on an event loop.
  };

  void Send(Result result) {
    shared_->result = kj::mv(result);
    std::exchange(shared_, nullptr)->Set();
  }

  std::shared_ptr<Shared> shared_;
};

}  // namespace troupe
