#include "troupe/runtime/caught_exception.h"

#include "kj/debug.h"

namespace troupe::internal {

kj::Exception CaughtException() {
  auto caught = kj::runCatchingExceptions([] { throw; });
  return kj::mv(KJ_ASSERT_NONNULL(caught));
}

void LogCaughtException() { KJ_LOG(ERROR, CaughtException()); }

}  // namespace troupe::internal
