#include "troupe/runtime/blocking_thread.h"

#include "troupe/runtime/fail.h"
#include "troupe/runtime/host.h"

namespace troupe::internal {

void RunThreadBody(BlockingThread& thread, ThreadBody body) {
  try {
    KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { ThreadBody(kj::mv(body))(thread); })) {
      if (!thread.stopped()) thread.host().log().Error("thread failed", {{"error", Words(*e)}});
    }
  } catch (const ThreadStopped&) {
  }
}

}  // namespace troupe::internal
