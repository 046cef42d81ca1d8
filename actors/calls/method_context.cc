#include "troupe/actors/calls/method_context.h"

#include "troupe/actors/type_table.h"
#include "troupe/runtime/task.h"

namespace troupe {
namespace {

// Returns true if `error` has a value, but the called method does not declare it. The methods of
// modules have no annotations, and pass on whatever the actor's code has thrown.
bool IsUndeclared(const ActorType& type, const CallHeader& call, const kj::Exception& error) {
  return type.FindMethod(call.interface_id, call.method_id) != nullptr &&
         internal::FindValue(error) && !type.Declares(call.interface_id, call.method_id, error);
}

}  // namespace

CallOutcome MethodContext::End(Ended method, kj::Maybe<kj::Exception>& failure,
                               absl::FunctionRef<std::string()> describe) {
  method.call.NoteEnd();
  if (method.tasks != nullptr) FailIfUnawaited(*method.tasks, failure);
  KJ_IF_MAYBE (e, failure) {
    if (method.type == nullptr || !IsUndeclared(*method.type, method.call.header(), *e))
      return kj::cp(*e);
    // The callers do not expect this error, so it is logged and counted like any other fault.
    kj::Exception ordinary = CalleeError(e->getType(), Words(*e));
    return kj::cp(failure.emplace(kj::mv(ordinary)));
  }
  try {
    Payload results = results_.Take();
    if (results.size_bytes() <= kCallBytesMax) return results;
    return kj::cp(failure.emplace(ResultsTooLarge(describe(), results.size_bytes())));
  } catch (...) {
    return kj::cp(failure.emplace(internal::CaughtException()));
  }
}

}  // namespace troupe
