#include "troupe/runtime/this_thread.h"

#include <pthread.h>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/error.h"

namespace troupe::internal {
namespace {

constinit thread_local bool must_not_block = false;
// How many calls of fork() lie between the program's start and this process. It changes only while
// the process has a single thread.
constinit uint32_t forks = 0;

}  // namespace

void ForbidBlocking() { must_not_block = true; }

void RequireMayBlock(const char* called) {
  if (!must_not_block) return;
  ThrowFailed(absl::StrCat(called,
                           " was called on the thread of an actor or a client, which would wait "
                           "for itself: use co_await or Then()"));
}

ProcessMark::ProcessMark() : forks_(forks) {
  [[maybe_unused]] static const int hooked = ::pthread_atfork(nullptr, nullptr, [] { ++forks; });
}

bool ProcessMark::is_inherited() const { return forks_ != forks; }

}  // namespace troupe::internal
