#include "troupe/public_port/socket/frames.h"

#include <algorithm>
#include <utility>

namespace troupe::websocket {
namespace {

constexpr size_t kControlBytesMax = 125;
constexpr size_t kMaskBytes = 4;

Received Violation(std::string why, CloseCode code = CloseCode::kProtocolError) {
  return {Received::Kind::kViolation, std::move(why), code};
}
Received NotUtf8() { return Violation("expected text in UTF-8", CloseCode::kInvalidText); }

Received ReadClose(const std::string& payload) {
  if (payload.empty()) return {Received::Kind::kClose};
  const int code = payload.size() < 2 ? 0 : uint8_t(payload[0]) << 8 | uint8_t(payload[1]);
  const bool valid = (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) ||
                     (code >= 3000 && code <= 4999);
  if (!valid) return Violation("expected a close code that may be sent");
  if (!IsUtf8(payload.substr(2))) return NotUtf8();
  return {Received::Kind::kClose, payload.substr(2), static_cast<CloseCode>(code)};
}

void AppendNumber(uint64_t number, int bytes, std::string& out) {
  while (bytes-- > 0) out += static_cast<char>(number >> (8 * bytes));
}

}  // namespace

void AppendFrame(Opcode opcode, std::initializer_list<std::string_view> parts, std::string& out) {
  size_t length = 0;
  for (const std::string_view part : parts) length += part.size();
  out += static_cast<char>(0x80 | static_cast<uint8_t>(opcode));
  if (length > 125) out += static_cast<char>(length > 0xffff ? 127 : 126);
  AppendNumber(length, length > 0xffff ? 8 : length > 125 ? 2 : 1, out);
  for (const std::string_view part : parts) out += part;
}

void AppendClose(CloseCode code, std::string_view reason, std::string& out) {
  if (code == CloseCode::kNoCode) return AppendFrame(Opcode::kClose, {}, out);
  std::string number;
  AppendNumber(static_cast<uint16_t>(code), 2, number);
  reason = reason.substr(0, kControlBytesMax - number.size());
  while (!IsUtf8(reason)) reason.remove_suffix(1);
  AppendFrame(Opcode::kClose, {number, reason}, out);
}

std::optional<Received> FrameReader::Read(std::string_view& input, size_t message_bytes_max) {
  while (head_bytes_ < HeadBytes()) {
    if (input.empty()) return std::nullopt;
    head_[head_bytes_++] = static_cast<uint8_t>(input.front());
    input.remove_prefix(1);
    if (const char* why = head_bytes_ == 2 ? WhyNotValid() : nullptr) return Violation(why);
    if (head_bytes_ + kMaskBytes != HeadBytes()) continue;
    if (auto violation = Begin(message_bytes_max)) return violation;
  }
  std::string& payload = is_control() ? control_ : message_;
  const size_t before = payload.size();
  payload += input.substr(0, length_ - done_);
  input.remove_prefix(payload.size() - before);
  const uint8_t* const mask = &head_[head_bytes_ - kMaskBytes];
  for (size_t i = before; i < payload.size(); ++i)
    payload[i] = static_cast<char>(payload[i] ^ mask[done_++ % kMaskBytes]);
  const bool is_text = !is_control() && begun_ == Opcode::kText;
  if (is_text && !utf8_.Add(std::string_view(payload).substr(before))) return NotUtf8();
  if (done_ < length_) return std::nullopt;
  return Finish();
}

size_t FrameReader::HeadBytes() const {
  const int length = head_bytes_ < 2 ? 0 : head_[1] & 0x7f;
  return kMaskBytes + (length == 127 ? 10 : length == 126 ? 4 : 2);
}

// Judges the first two bytes.
const char* FrameReader::WhyNotValid() const {
  if ((head_[0] & 0x70) != 0) return "expected no reserved bits";
  if ((head_[0] & 0x07) > 2) return "expected a known opcode";
  if ((head_[1] & 0x80) == 0) return "expected a masked frame";
  if (is_control()) {
    const bool fits = is_final() && (head_[1] & 0x7fu) <= kControlBytesMax;
    return fits ? nullptr : "expected a whole control frame of at most 125 bytes";
  }
  if ((opcode() == Opcode::kMore) != (begun_ == Opcode::kMore)) return nullptr;
  return begun_ == Opcode::kMore ? "expected a new message" : "expected a continuation frame";
}

// The length has just arrived.
std::optional<Received> FrameReader::Begin(size_t message_bytes_max) {
  done_ = 0;
  length_ = head_bytes_ == 2 ? head_[1] & 0x7f : 0;
  for (size_t i = 2; i < head_bytes_; ++i) length_ = length_ << 8 | head_[i];
  const uint64_t least = head_bytes_ == 10 ? 0x10000 : head_bytes_ == 4 ? 126 : 0;
  if (length_ < least || length_ >> 63 != 0)
    return Violation("expected a length below 2^63 in its shortest form");
  if (is_control()) return std::nullopt;
  if (opcode() != Opcode::kMore) begun_ = opcode();
  if (message_.size() + length_ <= message_bytes_max) return std::nullopt;
  return Violation("expected a message of at most " + std::to_string(message_bytes_max) + " bytes",
                   CloseCode::kTooBig);
}

Received FrameReader::Finish() {
  using enum Received::Kind;
  head_bytes_ = 0;
  if (opcode() == Opcode::kClose) return ReadClose(std::exchange(control_, {}));
  if (is_control()) return {opcode() == Opcode::kPing ? kPing : kPong, std::exchange(control_, {})};
  if (!is_final()) return {kFragment};
  if (!utf8_.complete()) return NotUtf8();
  const bool is_text = std::exchange(begun_, Opcode::kMore) == Opcode::kText;
  return {is_text ? kText : kBinary, std::exchange(message_, {})};
}

}  // namespace troupe::websocket
