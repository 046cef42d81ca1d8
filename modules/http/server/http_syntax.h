// Reads requests of HTTP/1.0 and 1.1 (RFC 9112).
//
// Pure. Wherever a proxy and this node could disagree about the end of a request, the request is
// refused or is the connection's last, so that nobody can smuggle another one past the proxy.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "troupe/http/server/http_message.h"

namespace troupe {

// Returns how many bytes the request line, the headers and the empty line have, or 0 if more must
// come. An earlier call has found no end in the first `searched` bytes.
size_t HeadSize(std::string_view input, size_t searched);
// Fills an empty `request`, or returns the last answer of the connection.
std::optional<HttpReply> ReadHead(std::string_view head, HttpRequest& request);

// Collects a body that comes in pieces of any size. Ignores chunk extensions and trailers.
class HttpBody {
 public:
  HttpBody(const HttpRequest& request, size_t bytes_max);

  // Returns how many bytes of `input` it has used. That is all of them unless the body has ended.
  size_t Take(std::string_view input);
  bool ended() const { return next_ == Next::kNothing || problem.has_value(); }

  std::string text;
  std::optional<HttpReply> problem;  // The last answer of the connection.

 private:
  enum class Next : uint8_t { kSize, kEndOfChunk, kTrailer, kEndOfBody, kNothing };
  void Expect(uint64_t bytes, Next then);
  void OnLine(std::string_view line);
  void Refuse(const char* expected);

  const size_t bytes_max_;
  uint64_t missing_ = 0;  // Bytes of data that come before `next_`.
  Next next_ = Next::kSize;
  std::string line_;
  size_t framing_bytes_ = 0;
};

}  // namespace troupe
