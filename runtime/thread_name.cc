#include "troupe/runtime/thread_name.h"

#include <pthread.h>

namespace troupe {

namespace {
constexpr size_t kThreadNameMax = 15;  // The kernel's limit for the name of a thread.
}  // namespace

void SetThreadName(const std::string& name) {
  ::pthread_setname_np(::pthread_self(), name.substr(0, kThreadNameMax).c_str());
}

}  // namespace troupe
