#include "troupe/actors/calls/method_context.h"
#include "troupe/runtime/task.h"

namespace troupe {

CallOutcome MethodContext::Outcome(kj::Maybe<kj::Exception>& failure,
                                   absl::FunctionRef<std::string()> describe) {
  KJ_IF_MAYBE (e, failure) return kj::cp(*e);
  try {
    Payload results = results_.Take();
    if (results.size_bytes() <= kCallBytesMax) return results;
    return kj::cp(failure.emplace(ResultsTooLarge(describe(), results.size_bytes())));
  } catch (...) {
    return kj::cp(failure.emplace(internal::CaughtException()));
  }
}

}  // namespace troupe
