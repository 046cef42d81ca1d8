// Deferred: a function that the event loop calls soon, once for any number of requests.
//
// Used on one event loop only. Unlike kj::evalLater(), a request allocates nothing. The function
// may request itself again, but must not destroy this object. What it throws is logged.
#pragma once

#include "kj/debug.h"
#include "kj/function.h"
#include "troupe/runtime/caught_exception.h"
#include "troupe/runtime/kj_version.h"

namespace troupe {

class Deferred final : private internal::FrameEvent {
 public:
  explicit Deferred(kj::Function<void()> function) : function_(kj::mv(function)) {}

  void Request() { armBreadthFirst(); }    // After the events that are ready now.
  void RequestLast() { armLast(); }        // When no other event is ready.
  void RequestNext() { armDepthFirst(); }  // Right after what the running event has caused.
  void Cancel() { disarm(); }

 private:
  kj::Maybe<kj::Own<kj::_::Event>> fire() override {
    try {
      function_();
    } catch (...) {
      internal::LogCaughtException();
    }
    return nullptr;
  }
  void traceEvent(kj::_::TraceBuilder&) override {}

  kj::Function<void()> function_;
};

}  // namespace troupe
