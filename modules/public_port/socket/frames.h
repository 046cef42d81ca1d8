// FrameReader, AppendFrame(): the frames of a WebSocket, on the server's side, without extensions.
//
// Pure. An idle reader holds no buffer. Source: RFC 6455, sections 5 and 7.4.
#pragma once

#include <array>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "troupe/runtime/printable.h"

namespace troupe::websocket {

enum class Opcode : uint8_t {
  kMore = 0,
  kText = 1,
  kBinary = 2,
  kClose = 8,
  kPing = 9,
  kPong = 10
};

// A peer may send other codes, too.
enum class CloseCode : uint16_t {
  kNormal = 1000,
  kGoingAway = 1001,
  kProtocolError = 1002,
  kUnsupportedData = 1003,
  kNoCode = 1005,  // Stands for a frame without a payload.
  kInvalidText = 1007,
  kPolicyViolation = 1008,
  kTooBig = 1009,
  kInternalError = 1011,
  kTryAgain = 1013,
};

// The payload is all `parts`, joined.
void AppendFrame(Opcode opcode, std::initializer_list<std::string_view> parts, std::string& out);
void AppendClose(CloseCode code, std::string_view reason, std::string& out);

struct Received {
  enum class Kind : uint8_t { kFragment, kText, kBinary, kPing, kPong, kClose, kViolation };
  Kind kind;
  std::string data = {};                // For kViolation, what was expected. Empty for kFragment.
  CloseCode code = CloseCode::kNoCode;  // For kClose and kViolation.
};

class FrameReader {
 public:
  // Removes bytes from `input` up to the end of one frame. Returns nothing if it needs more. Must
  // not be called after kViolation.
  std::optional<Received> Read(std::string_view& input, size_t message_bytes_max);
  size_t held_bytes() const { return message_.size(); }

 private:
  Opcode opcode() const { return static_cast<Opcode>(head_[0] & 0x0f); }
  bool is_final() const { return (head_[0] & 0x80) != 0; }
  bool is_control() const { return (head_[0] & 0x08) != 0; }
  size_t HeadBytes() const;
  const char* WhyNotValid() const;
  std::optional<Received> Begin(size_t message_bytes_max);
  Received Finish();

  std::array<uint8_t, 14> head_ = {};
  uint8_t head_bytes_ = 0;
  Opcode begun_ = Opcode::kMore;  // Of the unfinished message, if there is one.
  Utf8Check utf8_;
  uint64_t length_ = 0, done_ = 0;  // Of the frame's payload.
  std::string message_, control_;
};

}  // namespace troupe::websocket
