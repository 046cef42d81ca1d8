// ThreadOwner: the node or client for which a thread of troupe works.
//
// Code that has no Log at hand, such as KJ itself, still writes to the log of its thread's owner.
// So a program that has given troupe a log of its own gets nothing on standard error. Whoever
// starts a thread, or hands work to a pool, passes the owner on with Inherit().
//
// An owner does not change, so all threads may use it.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "kj/exception.h"
#include "troupe/runtime/log.h"

namespace troupe {

struct ThreadOwner {
  using Shared = std::shared_ptr<const ThreadOwner>;

  // Makes `owner` that of this thread, as long as the Scope exists. With null, nothing changes. KJ
  // demands that a Scope is a local variable.
  class Scope final : public kj::ExceptionCallback {
   public:
    explicit Scope(Shared owner);
    ~Scope() noexcept(false);

   private:
    void logMessage(kj::LogSeverity severity, const char* file, int line, int depth,
                    kj::String&& text) override;
    const Shared owner_;
    const Shared* const before_;
  };

  static Shared Current();  // Null on the program's own threads.
  static Log CurrentLog();  // Writes to standard error if there is no owner.

  // Returns a function that runs `work` for the owner of this thread. It may be called once, and
  // lets go of the owner before it returns.
  template <typename Work>
  static auto Inherit(Work work) {
    return [owner = Current(), work = std::move(work)]() mutable {
      const Scope scope(std::move(owner));
      work();
    };
  }

  LogSink& log() const { return sink != nullptr ? *sink : StandardErrorLog(); }

  std::string name;
  std::shared_ptr<LogSink> sink = nullptr;  // Null for standard error.
  // What the program has provided. A job of Offload() may use it even after its node has ended.
  std::shared_ptr<const void> provided = nullptr;
};

}  // namespace troupe
