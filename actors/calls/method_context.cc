#include "troupe/actors/calls/method_context.h"
#include "troupe/runtime/task.h"

namespace troupe {

kj::Maybe<kj::Exception> MethodContext::TakeResults(absl::FunctionRef<std::string()> describe,
                                                    CallOutcome& out) {
  try {
    Payload results = results_.Take();
    if (results.size_bytes() > kCallBytesMax)
      return ResultsTooLarge(describe(), results.size_bytes());
    out = std::move(results);
    return nullptr;
  } catch (...) {
    return internal::CaughtException();
  }
}

bool MethodContext::Succeeded(kj::Promise<void>& running, absl::FunctionRef<std::string()> describe,
                              CallOutcome& out) {
  if (!IsReadyNow(running)) return false;
  auto failure = TakeResults(describe, out);
  KJ_IF_MAYBE (e, failure) running = kj::mv(*e);
  return failure == nullptr;
}

}  // namespace troupe
