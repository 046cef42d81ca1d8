// CaughtObserver: lets a test kit see each exception before troupe turns it into the error of a
// promise, which has no C++ class any more.
//
// It observes the thread that has constructed it, which can have one observer at a time.
#pragma once

#include "kj/exception.h"

namespace troupe::internal {

class CaughtObserver {
 public:
  CaughtObserver(const CaughtObserver&) = delete;
  CaughtObserver& operator=(const CaughtObserver&) = delete;

  static CaughtObserver* OfThisThread() { return of_this_thread_; }
  // Called by CaughtException(), so the exception that has become `error` is still being handled.
  virtual void OnCaught(const kj::Exception& error) = 0;

 protected:
  CaughtObserver() { of_this_thread_ = this; }
  ~CaughtObserver() { of_this_thread_ = nullptr; }

 private:
  static inline constinit thread_local CaughtObserver* of_this_thread_ = nullptr;
};

}  // namespace troupe::internal
