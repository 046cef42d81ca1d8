// Fulfiller, MapResult() and Continuation: the promises that each call needs, in recycled memory.
// Their counterparts in KJ allocate once or twice each.
//
// Used on one event loop only. Like task_frame.h, this file uses internals of KJ.
#pragma once

#include <memory>
#include <utility>

#include "troupe/runtime/task.h"

namespace troupe {
namespace internal {

class RecycledNode : public FrameNode, public Recycled {
 public:
  void destroy() final { delete this; }
  template <typename T>
  kj::Promise<T> AsPromise() {  // The promise owns this node.
    return to<kj::Promise<T>>(OwnNode(*this));
  }

 protected:
  virtual ~RecycledNode() noexcept(false) = default;
};

template <typename In, typename Out, typename Function>
class MapNode final : public RecycledNode {
 public:
  MapNode(kj::Promise<In>&& promise, Function&& function)
      : function_(kj::mv(function)), source_(from(kj::mv(promise))) {
    source_->setSelfPointer(&source_);
  }

  void onReady(kj::_::Event* event) noexcept override { source_->onReady(event); }
  void get(kj::_::ExceptionOrValue& out) noexcept override {
    try {
      kj::_::ExceptionOr<In> in;
      TakeResultOf(source_, in);
      KJ_IF_MAYBE (e, in.exception) return out.addException(kj::mv(*e));
      using Result = kj::_::FixVoid<Out>;
      out.as<Result>().value =
          kj::_::MaybeVoidCaller<In, Result>::apply(function_, kj::mv(*ValueOf(in)));
    } catch (...) {
      out.addException(CaughtException());
    }
  }
  void tracePromise(kj::_::TraceBuilder& trace, bool stop) override {
    if (source_.get() != nullptr) source_->tracePromise(trace, stop);
  }

 private:
  Function function_;
  OwnPromiseNode source_;
};

[[gnu::cold]] kj::Exception NeverFulfilled();

}  // namespace internal

// Like promise.then(function), for a promise with a value and a function that returns no promise.
template <typename In, typename Function, typename Out = std::invoke_result_t<Function&, In&&>>
kj::Promise<Out> MapResult(kj::Promise<In>&& promise, Function function) {
  auto* node = new internal::MapNode<In, Out, Function>(kj::mv(promise), kj::mv(function));
  return node->template AsPromise<Out>();
}

// Like kj::PromiseFulfiller. Only the first outcome counts. The destructor rejects a promise that
// has none yet.
template <typename T>
class Fulfiller {
 public:
  Fulfiller() = default;
  Fulfiller(Fulfiller&& other) noexcept : node_(std::exchange(other.node_, nullptr)) {
    if (waiting()) node_->fulfiller = this;
  }
  ~Fulfiller() {
    if (waiting()) Reject(internal::NeverFulfilled());
  }

  kj::Promise<T> MakePromise() {  // Do not call this while waiting().
    node_ = new Node(this);
    return node_->template AsPromise<T>();
  }
  bool waiting() const { return node_ != nullptr; }  // The promise exists, and has no outcome.
  void Fulfill(kj::_::FixVoid<T>&& value = {}) {
    if (waiting()) End().value = kj::mv(value);
  }
  // `unawaited` is withdrawn when somebody takes the error from the promise.
  [[gnu::cold, gnu::noinline]] void Reject(kj::Exception&& error, TaskGroup::Note unawaited = {}) {
    if (!waiting()) return;
    node_->unawaited = std::move(unawaited);
    End().exception = kj::mv(error);
  }

 private:
  using Result = kj::_::ExceptionOr<kj::_::FixVoid<T>>;
  struct Node final : internal::RecycledNode {
    explicit Node(Fulfiller* fulfiller) : fulfiller(fulfiller) {}
    ~Node() noexcept(false) override {
      if (fulfiller != nullptr) fulfiller->node_ = nullptr;
    }
    void onReady(kj::_::Event* event) noexcept override { on_ready.init(event); }
    void get(kj::_::ExceptionOrValue& out) noexcept override {
      unawaited.Withdraw();
      static_cast<Result&>(out) = kj::mv(result);
    }
    void tracePromise(kj::_::TraceBuilder&, bool) override {}

    Fulfiller* fulfiller;
    OnReadyEvent on_ready;
    Result result;
    TaskGroup::Note unawaited;
  };

  Result& End() {
    node_->fulfiller = nullptr;
    node_->on_ready.arm();
    return std::exchange(node_, nullptr)->result;
  }

  Node* node_ = nullptr;
};

// Owns a promise. When the promise has ended, this object destroys it, and calls `then` with its
// error or with null. Unlike a callback of KJ, `then` may destroy its owner. What it throws is
// logged.
class Continuation {
 public:
  using Then = RecycledFunction<void(kj::Maybe<kj::Exception>&&)>;

  Continuation() = default;
  Continuation(kj::Promise<void> promise, Then then);

 private:
  class Waiter;
  kj::Own<kj::_::Event> waiter_;
};

}  // namespace troupe
