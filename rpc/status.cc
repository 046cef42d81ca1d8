#include "troupe/rpc/status.h"

#include "kj/string.h"
#include "troupe/runtime/error.h"

namespace troupe {
namespace {

using Type = kj::Exception::Type;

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
  out.setIsBug(IsBug(exception));
  out.setIsAfterEffect(IsAfterEffect(exception));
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
    kj::Exception plain = in.getByTroupe() ? TroupeError(type, text, ErrorCode{in.getCode()})
                                           : CalleeError(type, text);
    kj::Exception judged = in.getIsBug() ? AsBug(plain) : kj::mv(plain);
    return in.getIsAfterEffect() ? AsAfterEffect(judged) : kj::mv(judged);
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

}  // namespace troupe
