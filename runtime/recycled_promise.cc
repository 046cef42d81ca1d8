#include "troupe/runtime/recycled_promise.h"

namespace troupe {

kj::Exception internal::NeverFulfilled() {
  return KJ_EXCEPTION(FAILED, "a promise has lost its fulfiller");
}

class Continuation::Waiter final : public internal::FrameEvent, public Recycled {
 public:
  Waiter(kj::Promise<void>&& promise, Then&& then)
      : then_(kj::mv(then)), awaited_(kj::_::PromiseNode::from(kj::mv(promise))) {
    awaited_->setSelfPointer(&awaited_);
    awaited_->onReady(this);
  }

  // While the event fires, the loop is its second owner.
  kj::Own<kj::_::Event> Share() {
    static const Releaser releaser;
    ++owners_;
    return kj::Own<kj::_::Event>(this, releaser);
  }

 private:
  struct Releaser final : kj::Disposer {
    void disposeImpl(void* pointer) const override {
      if (auto* waiter = static_cast<Waiter*>(pointer); --waiter->owners_ == 0) delete waiter;
    }
  };

  kj::Maybe<kj::Own<kj::_::Event>> fire() override {
    auto shared = Share();
    kj::_::ExceptionOr<kj::_::Void> result;
    internal::TakeResultOf(awaited_, result);
    try {
      if (owners_ > 1) then_(kj::mv(result.exception));
    } catch (...) {
      internal::LogCaughtException();
    }
    return kj::mv(shared);
  }
  void traceEvent(kj::_::TraceBuilder&) override {}

  Then then_;
  internal::OwnPromiseNode awaited_;
  int owners_ = 0;
};

Continuation::Continuation(kj::Promise<void> promise, Then then)
    : waiter_((new Waiter(kj::mv(promise), kj::mv(then)))->Share()) {}

}  // namespace troupe
