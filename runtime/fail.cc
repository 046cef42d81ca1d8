#include "troupe/runtime/fail.h"

#include <cstring>

#include "kj/string.h"

namespace troupe {
namespace {

// troupe puts one of these texts into the file name field of a kj::Exception, to record where the
// error comes from: from troupe itself, or from the called method (the callee). The line number of
// such an error has its marks, and the ErrorCode if the error is troupe's.
constexpr char kTroupe[] = "troupe";
constexpr char kCallee[] = "callee";
constexpr int kCodeBits = 0xFFFF, kBugMark = 1 << 16, kAfterEffectMark = 1 << 17;
// KJ gives this file name to whatever it has caught that is no kj::Exception, and so no Error.
constexpr char kForeignException[] = "(unknown)";

int MarksOf(const kj::Exception& error) {
  const std::string_view file = error.getFile();
  if (file == kTroupe || file == kCallee) return error.getLine() & ~kCodeBits;
  return file == kForeignException && error.getType() == kj::Exception::Type::FAILED ? kBugMark : 0;
}

kj::Exception WithMark(const kj::Exception& error, int mark) {
  const std::string_view words = internal::MessageOf(error);
  kj::Exception marked(error.getType(), IsFromCallee(error) ? kCallee : kTroupe,
                       static_cast<int>(ErrorCodeOf(error)) | MarksOf(error) | mark,
                       kj::heapString(words.data(), words.size()));
  if (const auto value = internal::FindValue(error)) internal::AttachValue(marked, *value);
  return marked;
}

}  // namespace

std::string Words(const kj::Exception& error) { return std::string(internal::MessageOf(error)); }

bool IsFromCallee(const kj::Exception& error) { return std::strcmp(error.getFile(), kTroupe) != 0; }

ErrorCode ErrorCodeOf(const kj::Exception& error) {
  return IsFromCallee(error) ? ErrorCode::kNone
                             : static_cast<ErrorCode>(error.getLine() & kCodeBits);
}

bool IsBug(const kj::Exception& error) { return (MarksOf(error) & kBugMark) != 0; }
bool IsAfterEffect(const kj::Exception& error) { return (MarksOf(error) & kAfterEffectMark) != 0; }
kj::Exception AsBug(const kj::Exception& error) { return WithMark(error, kBugMark); }
kj::Exception AsAfterEffect(const kj::Exception& error) {
  return WithMark(error, kAfterEffectMark);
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
  return WithMark(
      TroupeError(cause.getType(), std::string(prefix) + Words(cause), ErrorCodeOf(cause)),
      MarksOf(cause));
}

void ThrowsErrors::onRecoverableException(kj::Exception&& error) {
  // A second exception would end the process, so KJ logs the error instead.
  if (std::uncaught_exceptions() > 0) return next.onRecoverableException(kj::mv(error));
  Throw(error);
}

}  // namespace troupe
