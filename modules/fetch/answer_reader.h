// AnswerReader: reads one answer of HTTP/1.0 or 1.1 (RFC 9112) from bytes that come in pieces of
// any size. Skips interim answers (1xx), chunk extensions and trailers.
//
// Pure. Errors: ResourceExhausted if the answer is too large, and DataLoss if it is malformed or
// cut short. No message quotes the answer.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "troupe/fetch/web_request.h"

namespace troupe {

inline constexpr size_t kAnswerBytesMax = 8 << 20;  // Of the body. A journal may have to store it.
inline constexpr size_t kAnswerHeadBytesMax = 128 << 10;  // Servers allow themselves much less.

class AnswerReader {
 public:
  explicit AnswerReader(const WebRequest& request);

  // An empty `input` means that the connection has ended. After an error, call nothing more.
  absl::Status Take(std::string_view input);
  bool ended() const { return next_ == Next::kNothing; }

  // These two are for an answer that has ended.
  WebAnswer& answer() { return answer_; }
  bool keeps_connection() const { return keeps_connection_; }

 private:
  enum class Next : uint8_t {
    kStatus,
    kHeader,
    kBody,  // Of a known length.
    kBodyUntilClosed,
    kChunkSize,
    kChunk,
    kChunkEnd,
    kTrailer,
    kNothing
  };
  absl::Status TakeData(std::string_view& input);
  absl::Status TakeLine(std::string_view& input);
  absl::Status OnLine(const std::string& line);
  absl::Status OnStatus(const std::string& line);
  absl::Status OnHeader(const std::string& line);
  absl::Status OnEndOfHead();
  absl::Status OnChunkSize(const std::string& line);
  absl::Status Expect(uint64_t bytes, Next data);

  const bool is_head_;
  bool keeps_connection_;
  WebAnswer answer_;
  Next next_ = Next::kStatus;
  uint64_t missing_ = 0;  // Bytes of the body or the chunk that are still to come.
  std::string line_;
  size_t line_bytes_left_ = kAnswerHeadBytesMax;
};

}  // namespace troupe
