// How troupe and its modules make, read and raise errors. Applications need only error.h.
//
//   Require(key.size() <= kKeyBytesMax, "expected a key of at most 1024 bytes");
//   Throw(Overloaded("the mailbox is full"));      // Arrives as a troupe::Error.
//   co_await Fail(Overloaded("the mailbox is full"));  // The same in a Task, at a tenth of the
//   cost.
//
// Inside promises, an error is a kj::Exception, whose type is the ErrorKind.
#pragma once

#include <memory>
#include <source_location>
#include <string>
#include <string_view>

#include "kj/exception.h"
#include "troupe/runtime/error.h"
#include "troupe/runtime/task_frame.h"

namespace troupe {

// These are what(), code(), from_callee() and is_bug() of the Error that `error` would be thrown
// as.
std::string Words(const kj::Exception& error);
ErrorCode ErrorCodeOf(const kj::Exception& error);
bool IsFromCallee(const kj::Exception& error);
bool IsBug(const kj::Exception& error);
// Returns true if the method that has failed with `error` had had an effect, so that another call
// would repeat it.
bool IsAfterEffect(const kj::Exception& error);
// These return `error`, marked so that the function above with the same word returns true.
kj::Exception AsBug(const kj::Exception& error);
kj::Exception AsAfterEffect(const kj::Exception& error);

// Returns an error that looks to the caller as if the callee's method had thrown it. Fake actors in
// tests use this function, too.
kj::Exception CalleeError(kj::Exception::Type type, std::string_view text);

// These functions make errors of troupe itself, without a stack trace. Return such an error instead
// of throwing it, because a throw costs much more.
kj::Exception TroupeError(kj::Exception::Type type, std::string_view text,
                          ErrorCode code = ErrorCode::kNone);
[[gnu::cold]] kj::Exception Failed(std::string_view text, ErrorCode code = ErrorCode::kNone);
[[gnu::cold]] kj::Exception Overloaded(std::string_view text, ErrorCode code = ErrorCode::kNone);
[[gnu::cold]] kj::Exception Disconnected(std::string_view text);
[[gnu::cold]] kj::Exception Unimplemented(std::string_view text);
// Returns an error with the type, the code and the marks of `cause`, whose message is `prefix`
// followed by that of `cause`.
kj::Exception WithPrefix(std::string_view prefix, const kj::Exception& cause);

// Checks what a user may get wrong. `otherwise` says what would be right.
inline void Require(bool holds, std::string_view otherwise) {
  if (!holds) internal::ThrowFailed(otherwise);
}

// `co_await Fail(error)` ends the task with this error, without the 12 to 17 us that a throw costs.
// The code after it does not run, and no catch block of the task sees the error.
inline internal::TaskFailure Fail(kj::Exception&& error) {
  return internal::TaskFailure{std::make_unique<kj::Exception>(kj::mv(error))};
}
inline internal::TaskFailure Fail(kj::Exception::Type type, std::string_view text,
                                  std::source_location at = std::source_location::current()) {
  return Fail(Error(static_cast<ErrorKind>(type), text, at));
}
inline internal::TaskFailure Fail(std::string_view text,
                                  std::source_location at = std::source_location::current()) {
  return Fail(Error(text, at));
}

// While a ThrowsErrors exists, whatever KJ and Cap'n Proto throw on its thread is an Error, too.
// One surrounds each event loop. KJ demands that it is a local variable.
class ThrowsErrors final : public kj::ExceptionCallback {
 private:
  void onRecoverableException(kj::Exception&& error) override;
  void onFatalException(kj::Exception&& error) override { Throw(error); }
};

}  // namespace troupe
