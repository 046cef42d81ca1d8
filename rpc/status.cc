#include "troupe/rpc/status.h"

#include <cstring>

#include "kj/string.h"
#include "troupe/runtime/call_error.h"

namespace troupe {
namespace {

using Type = kj::Exception::Type;

// troupe puts one of these texts into the file name field of a kj::Exception, to record where the
// error comes from: from troupe itself, or from the called method (the callee). The line number of
// an error of troupe is its ErrorCode.
constexpr char kTroupe[] = "troupe";
constexpr char kCallee[] = "callee";

constexpr std::string_view kEllipsis = "\u2026";

// Cuts a text that is too long, but never in the middle of a UTF-8 character.
void Bound(std::string& text) {
  if (text.size() <= kFailureTextBytesMax) return;
  size_t end = kFailureTextBytesMax - kEllipsis.size();
  auto continues = [&text](size_t at) {
    return (static_cast<unsigned char>(text[at]) & 0xC0) == 0x80;
  };
  for (int i = 0; i < 3 && continues(end); ++i) --end;
  text.resize(end);
  text += kEllipsis;
}

}  // namespace

bool IsFromCallee(const kj::Exception& error) { return std::strcmp(error.getFile(), kTroupe) != 0; }

ErrorCode ErrorCodeOf(const kj::Exception& error) {
  return IsFromCallee(error) ? ErrorCode::kNone : static_cast<ErrorCode>(error.getLine());
}

kj::Exception ToException(const absl::Status& status) {
  const std::string_view text(status.message().data(), status.message().size());
  switch (status.code()) {
    case absl::StatusCode::kUnavailable:
      return Disconnected(text);
    case absl::StatusCode::kResourceExhausted:
    case absl::StatusCode::kDeadlineExceeded:
      return Overloaded(text);
    case absl::StatusCode::kUnimplemented:
      return Unimplemented(text);
    default:
      return Failed(text);
  }
}

void EncodeFailure(const kj::Exception& exception, wire::Failure::Builder out) {
  std::string words = Words(exception);
  Bound(words);
  out.setText(kj::StringPtr(words.c_str(), words.size()));
  out.setByTroupe(!IsFromCallee(exception));
  out.setCode(static_cast<uint16_t>(ErrorCodeOf(exception)));
  if (const auto value = internal::FindValue(exception)) {
    out.setDeclared(value->id);
    out.setValue(kj::arrayPtr(value->message.data(), value->message.size()).asBytes());
  }
  switch (exception.getType()) {
    case Type::FAILED:
      return out.setKind(wire::Failure::Kind::FAILED);
    case Type::OVERLOADED:
      return out.setKind(wire::Failure::Kind::OVERLOADED);
    case Type::DISCONNECTED:
      return out.setKind(wire::Failure::Kind::DISCONNECTED);
    case Type::UNIMPLEMENTED:
      return out.setKind(wire::Failure::Kind::UNIMPLEMENTED);
  }
}

kj::Exception DecodeFailure(wire::Failure::Reader in) {
  const std::string_view text(in.getText().begin(), in.getText().size());
  auto make = [&](Type type) {
    return in.getByTroupe() ? TroupeError(type, text, ErrorCode{in.getCode()})
                            : CalleeError(type, text);
  };
  switch (in.getKind()) {
    case wire::Failure::Kind::OVERLOADED:
      return make(Type::OVERLOADED);
    case wire::Failure::Kind::DISCONNECTED:
      return make(Type::DISCONNECTED);
    case wire::Failure::Kind::UNIMPLEMENTED:
      return make(Type::UNIMPLEMENTED);
    case wire::Failure::Kind::FAILED:
      break;
  }
  kj::Exception error = make(Type::FAILED);
  const auto value = in.getValue().asChars();
  if (in.getDeclared() != 0 && value.size() <= internal::kErrorValueBytesMax)
    internal::AttachValue(error, {in.getDeclared(), {value.begin(), value.size()}});
  return error;
}

kj::Exception CalleeError(Type type, std::string_view text) {
  return kj::Exception(type, kCallee, 0, kj::heapString(text.data(), text.size()));
}
kj::Exception TroupeError(Type type, std::string_view text, ErrorCode code) {
  return kj::Exception(type, kTroupe, static_cast<int>(code),
                       kj::heapString(text.data(), text.size()));
}
kj::Exception Failed(std::string_view text, ErrorCode code) {
  return TroupeError(Type::FAILED, text, code);
}
kj::Exception Overloaded(std::string_view text, ErrorCode code) {
  return TroupeError(Type::OVERLOADED, text, code);
}
kj::Exception Disconnected(std::string_view text) { return TroupeError(Type::DISCONNECTED, text); }
kj::Exception Unimplemented(std::string_view text) {
  return TroupeError(Type::UNIMPLEMENTED, text);
}
kj::Exception WithPrefix(std::string_view prefix, const kj::Exception& cause) {
  return TroupeError(cause.getType(), std::string(prefix) + Words(cause), ErrorCodeOf(cause));
}

}  // namespace troupe
