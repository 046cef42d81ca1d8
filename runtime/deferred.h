// Deferred: a function that the event loop calls soon, once for any number of requests.
//
// Used on one event loop only. Unlike kj::evalLater(), a request allocates nothing. The function
// may request itself again, but must not destroy this object. What it throws is logged.
#pragma once

#include <utility>

#include "kj/debug.h"
#include "kj/list.h"
#include "troupe/runtime/error.h"
#include "troupe/runtime/kj_version.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

class Deferred final : private internal::FrameEvent {
 public:
  explicit Deferred(RecycledFunction<void()> function) : function_(kj::mv(function)) {}
  ~Deferred() noexcept(false) { Unlist(); }

  void Request() { armBreadthFirst(); }  // Runs after the events that are ready now.
  // Runs right after the events that the running event has caused.
  void RequestNext() { armDepthFirst(); }
  // Calls the function when no other event is ready. Use it to gather the work of other events, for
  // example into one write.
  void RequestLast() {
    gathers_ = true;
    armLast();
  }
  // Like RequestLast(), but runs before all functions that were requested with RequestLast().
  void RequestBeforeLast() {
    if (!link_.isLinked()) before_last_.add(*this);
    armLast();
  }
  void Cancel() {
    Unlist();
    gathers_ = false;
    disarm();
  }

 private:
  void Unlist() {
    if (link_.isLinked()) before_last_.remove(*this);
  }
  kj::Maybe<kj::Own<kj::_::Event>> fire() override {
    Unlist();
    if (std::exchange(gathers_, false) && !before_last_.empty()) {
      // KJ fires the newest of its "last" events first, so the other one now goes first.
      RequestLast();
      before_last_.front().disarm();
      before_last_.front().armLast();
      return nullptr;
    }
    try {
      function_();
    } catch (...) {
      internal::LogCaughtException();
    }
    return nullptr;
  }
  void traceEvent(kj::_::TraceBuilder&) override {}

  RecycledFunction<void()> function_;
  bool gathers_ = false;
  kj::ListLink<Deferred> link_;
  static inline thread_local kj::List<Deferred, &Deferred::link_> before_last_;
};

}  // namespace troupe
