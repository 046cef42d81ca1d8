// UvThreads: starts the blocking threads of a UvMachine (blocking_thread.h).
//
// Thread-safe.
#pragma once

#include <memory>
#include <string>

#include "troupe/runtime/blocking_thread.h"
#include "troupe/runtime/log.h"
#include "troupe/runtime/tls/security.h"

namespace troupe {

class UvThreads {
 public:
  UvThreads(LogSink& log, std::string node, std::shared_ptr<Security> security);

  // Starts a thread, and blocks until the thread has created its event loop. Throws if the system
  // has no thread or no file descriptor left, or if Close() was called.
  kj::Own<ThreadHandle> Start(ThreadOptions options, ThreadBody body);
  // Waits up to two seconds for the threads that still run, and then leaves them running.
  void Close();

 private:
  struct Shared;
  class Thread;
  class Handle;
  std::shared_ptr<Shared> shared_;
};

}  // namespace troupe
