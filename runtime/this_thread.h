// What troupe knows about the running thread and its process, so that a mistake gets an error
// instead of a hang or a data race. docs/guide/rules.md lists these mistakes.
#pragma once

#include <cstdint>

namespace troupe::internal {

// The simulator has only one thread. It sets this while it runs the work of Offload(), so that a
// test notices work that uses its actor.
[[gnu::tls_model("initial-exec")]] inline constinit thread_local bool pretends_other_thread = false;

// Returns a number that no other living thread has, and that is not 0. Costs no call.
inline uintptr_t ThisThread() {
  return reinterpret_cast<uintptr_t>(__builtin_thread_pointer()) + pretends_other_thread;
}

// Says that this thread runs an event loop for actors or for a client, for the rest of its life.
void ForbidBlocking();
// Throws FAILED on such a thread, because the answer may need the very loop that would stand still.
void RequireMayBlock(const char* called);

// Remembers the process that has made an object. After fork(), the child has a copy of the object,
// but not the threads that serve it, and its locks may be held for ever.
class ProcessMark {
 public:
  ProcessMark();
  bool is_inherited() const;

 private:
  const uint32_t forks_;
};

}  // namespace troupe::internal
