#include "troupe/runtime/fail.h"

#include <cstring>

#include "kj/string.h"

namespace troupe {
namespace {

// troupe puts one of these texts into the file name field of a kj::Exception, to record where the
// error comes from: from troupe itself, or from the called method (the callee). The line number of
// an error of troupe is its ErrorCode.
constexpr char kTroupe[] = "troupe";
constexpr char kCallee[] = "callee";

}  // namespace

std::string Words(const kj::Exception& error) { return std::string(internal::MessageOf(error)); }

bool IsFromCallee(const kj::Exception& error) { return std::strcmp(error.getFile(), kTroupe) != 0; }

ErrorCode ErrorCodeOf(const kj::Exception& error) {
  return IsFromCallee(error) ? ErrorCode::kNone : static_cast<ErrorCode>(error.getLine());
}

kj::Exception CalleeError(kj::Exception::Type type, std::string_view text) {
  return kj::Exception(type, kCallee, 0, kj::heapString(text.data(), text.size()));
}
kj::Exception TroupeError(kj::Exception::Type type, std::string_view text, ErrorCode code) {
  return kj::Exception(type, kTroupe, static_cast<int>(code),
                       kj::heapString(text.data(), text.size()));
}
kj::Exception Failed(std::string_view text, ErrorCode code) {
  return TroupeError(kj::Exception::Type::FAILED, text, code);
}
kj::Exception Overloaded(std::string_view text, ErrorCode code) {
  return TroupeError(kj::Exception::Type::OVERLOADED, text, code);
}
kj::Exception Disconnected(std::string_view text) {
  return TroupeError(kj::Exception::Type::DISCONNECTED, text);
}
kj::Exception Unimplemented(std::string_view text) {
  return TroupeError(kj::Exception::Type::UNIMPLEMENTED, text);
}
kj::Exception WithPrefix(std::string_view prefix, const kj::Exception& cause) {
  return TroupeError(cause.getType(), std::string(prefix) + Words(cause), ErrorCodeOf(cause));
}

void ThrowsErrors::onRecoverableException(kj::Exception&& error) {
  // A second exception would end the process, so KJ logs the error instead.
  if (std::uncaught_exceptions() > 0) return next.onRecoverableException(kj::mv(error));
  Throw(error);
}

}  // namespace troupe
