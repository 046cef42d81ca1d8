#include "troupe/runtime/task.h"

#include <array>
#include <typeinfo>

#include "troupe/runtime/cut_short.h"
#include "troupe/runtime/fail.h"

namespace troupe::internal {

AwaitedNode::AwaitedNode(TaskFrameBase& frame, OwnPromiseNode node)
    : frame_(frame), node_(kj::mv(node)) {
  if (node_.get() == nullptr) ThrowFailed("the result of a task can be taken only once");
  node_->setSelfPointer(&node_);
}

AwaitedNode::~AwaitedNode() noexcept {
  if (node_.get() == nullptr) return;
  const CutShort cut;
  node_ = nullptr;
}

void AwaitedNode::await_suspend(std::coroutine_handle<>) noexcept {
  frame_.Await(*this);
  node_->onReady(&frame_);
}

void AwaitedNode::TakeResultInto(kj::_::ExceptionOrValue& result) noexcept {
  TakeResultOf(node_, result);
  KJ_IF_MAYBE (e, result.exception) error_ = std::make_unique<Error>(kj::mv(*e));
}

void AwaitedNode::ThrowError() { Throw(*error_); }

void AwaitedNode::ThrowIfCancellation() {
  if (IsCancellation(*error_)) ThrowError();
}

void TakeResultOf(OwnPromiseNode& node, kj::_::ExceptionOrValue& result) noexcept {
  node->get(result);
  try {
    node = nullptr;
  } catch (...) {
    result.addException(CaughtException());
  }
}

void AwaitedNode::Trace(kj::_::TraceBuilder& builder, bool stop_at_next_event) {
  if (node_.get() != nullptr) node_->tracePromise(builder, stop_at_next_event);
}

[[gnu::flatten]] void TaskFrameBase::destroy() {
  if (running_) {
    dropped_while_running_ = true;
    on_ready_.init(nullptr);  // The event that waits for this task may be gone.
  } else {
    const UserCode::Scope scope(code_);
    functions_offset_ == 0 ? handle_.destroy() : functions()[1](handle_.address());
  }
}

void TaskFrameBase::CorrectHandle(std::coroutine_handle<> handle) noexcept {
  // The old handle was computed from the address of this object, which follows the two functions.
  const auto* functions = static_cast<const FrameFunction*>(handle_.address());
  if (functions[1] == nullptr) --functions;
  handle_ = handle;
  functions_offset_ = (functions - static_cast<FrameFunction*>(handle.address())) * sizeof(void*);
}

const TaskFrameBase::FrameFunction* TaskFrameBase::functions() const {
  return static_cast<FrameFunction*>(handle_.address()) + functions_offset_ / sizeof(void*);
}

void TaskFrameBase::unhandled_exception() noexcept { AddError(CaughtException()); }

void TaskFrameBase::AddError(kj::Exception&& error) noexcept {
  // The user's work may have begun a task of troupe that serves others, too, such as one that opens
  // a connection. The end of that connection is no error of this work.
  if (group_ && error.getType() != kj::Exception::Type::DISCONNECTED)
    unawaited_ = group_.Add(error);
  result_.addException(kj::mv(error));
}

void TaskFrameBase::ExpectException() noexcept {
  if (result_.exception != nullptr) return;
  result_.addException(Error("a coroutine with a result has ended without co_return"));
}

class ReadyNode final : public FrameNode {
 public:
  void destroy() override {}
  void onReady(kj::_::Event* event) noexcept override {
    if (event != nullptr) event->armBreadthFirst();
  }
  void get(kj::_::ExceptionOrValue& output) noexcept override {
    output.as<kj::_::Void>().value = kj::_::Void();
  }
  void tracePromise(kj::_::TraceBuilder&, bool) override {}
};

static constinit ReadyNode ready_node;  // Has no state, so all threads share it.

void TaskFrameBase::EndWith(kj::Exception&& exception) noexcept {
  AddError(kj::mv(exception));
  on_ready_.arm();
}

kj::Maybe<kj::Own<kj::_::Event>> TaskFrameBase::fire() {
  // TakeResult() runs the continuations of the awaited promise, and a continuation may drop this
  // task. Then the coroutine must not resume.
  running_ = true;
  const UserCode::Scope scope(code_);
  const TaskGroup::Scope group(group_);
  std::exchange(awaited_, nullptr)->TakeResult();
  if (!dropped_while_running_) {
    functions_offset_ == 0 ? handle_.resume() : functions()[0](handle_.address());
  }
  running_ = false;
  if (!dropped_while_running_) return nullptr;
  return kj::Own<kj::_::Event>(this, kNodeDisposer);
}

void TaskFrameBase::tracePromise(kj::_::TraceBuilder& builder, bool stop_at_next_event) {
  if (stop_at_next_event) return;
  if (awaited_ != nullptr) awaited_->Trace(builder, false);
  // The address of the coroutine's resume function.
  builder.add(reinterpret_cast<void*>(functions()[0]));
}

namespace {
// The code of the first task that a trace of this thread's events has passed.
constinit thread_local const UserCode* first_traced = nullptr;
}  // namespace

UserCode CodeThatAwaitsThisEvent() {
  std::array<void*, 256> trace;
  first_traced = nullptr;
  kj::getAsyncTrace({trace.data(), trace.size()});
  return first_traced == nullptr ? UserCode() : *first_traced;
}

void TaskFrameBase::traceEvent(kj::_::TraceBuilder& builder) {
  if (first_traced == nullptr && code_) first_traced = &code_;
  if (awaited_ != nullptr) awaited_->Trace(builder, true);
  builder.add(reinterpret_cast<void*>(functions()[0]));
  on_ready_.traceEvent(builder);
}

}  // namespace troupe::internal

troupe::Task<void> troupe::internal::AsCurrentCode(kj::Promise<void>& promise) {
  auto outcome = co_await Settled(promise);
  if (!outcome.ok()) co_await Fail(kj::mv(outcome.error()));
}

kj::Promise<void> troupe::ReadyNow() {
  return kj::_::PromiseNode::to<kj::Promise<void>>(internal::OwnNode(internal::ready_node));
}

bool troupe::IsReadyNow(kj::Promise<void>& promise) {
  if (&kj::_::PromiseNode::from(promise) == &internal::ready_node) return true;
  const auto type_of = [](kj::Promise<void>& of) {
    const kj::_::PromiseNode& node = kj::_::PromiseNode::from(of);
    return &typeid(node);
  };
  static const std::type_info* const kReady = [&] {
    kj::Promise<void> ready = kj::READY_NOW;
    return type_of(ready);
  }();
  return *type_of(promise) == *kReady;
}
