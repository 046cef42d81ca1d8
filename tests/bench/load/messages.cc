#include "messages.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <cstring>

namespace {

using Kind = Message::Kind;
constexpr size_t kNowhere = std::string_view::npos;

bool Contains(std::string_view text, std::string_view part) { return text.find(part) != kNowhere; }

size_t FirstNumber(std::string_view text) { return static_cast<size_t>(NumberAfter(text, "")); }

size_t BigEndian(std::string_view bytes) {
  size_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

// A chunked body keeps the sizes of its later chunks, which does no harm, because such answers fit
// into the first.
std::optional<Message> FromHttp(std::string_view input) {
  const size_t head_end = input.find("\r\n\r\n");
  if (head_end == kNowhere) return std::nullopt;
  const std::string head(input.substr(0, head_end));
  size_t body = head_end + 4, end = body;
  if (const char* length = strcasestr(head.c_str(), "\ncontent-length:")) {
    end += FirstNumber(length);
    if (input.size() < end) return std::nullopt;
  } else if (strcasestr(head.c_str(), "\ntransfer-encoding: chunked")) {
    if (!input.ends_with("\r\n0\r\n\r\n")) return std::nullopt;
    body = input.find("\r\n", body) + 2;
    end = input.size();
  }
  if (!head.starts_with("HTTP/1.1 2") && !head.starts_with("HTTP/1.1 101")) {
    return Message{Kind::kError, end, input};
  }
  return Message{Kind::kAnswer, end, input.substr(body, end - body)};
}

// Source: RFC 6455, section 5.2, and modules/public_port/socket/README.md.
std::optional<Message> FromWebSocket(std::string_view input) {
  if (input.front() == 'H') return FromHttp(input);  // No frame begins like this.
  if (input.size() < 2) return std::nullopt;
  const size_t short_size = BigEndian(input.substr(1, 1));
  const size_t head = short_size < 126 ? 2 : short_size == 126 ? 4 : 10;
  if (input.size() < head) return std::nullopt;
  const size_t end = head + (head == 2 ? short_size : BigEndian(input.substr(2, head - 2)));
  if (input.size() < end) return std::nullopt;
  const std::string_view text = input.substr(head, end - head);
  if (input.front() == '\x89') {  // A ping. The pong has a mask of zeros.
    const std::string pong = {'\x8a', static_cast<char>(0x80 | text.size()), 0, 0, 0, 0};
    return Message{Kind::kOther, end, text, pong + std::string(text)};
  }
  if (text.starts_with(R"({"type":"wait")")) return Message{Kind::kOther, end, text};
  const bool ok = input.front() == '\x81' && !text.starts_with(R"({"type":"error")");
  return Message{ok ? Kind::kAnswer : Kind::kError, end, text};
}

// The text is the first line, which has an integer, or the size of a string or an array. A missing
// key counts as an error.
std::optional<Message> FromRedis(std::string_view input) {
  size_t end = 0;
  for (size_t values = 1; values > 0; --values) {
    const size_t line_end = input.find("\r\n", end);
    if (line_end == kNowhere) return std::nullopt;
    const std::string_view line = input.substr(end, line_end - end);
    end = line_end + 2;
    if (Contains(line, "-")) return Message{Kind::kError, end, line};
    if (line.starts_with('*')) values += FirstNumber(line);
    if (line.starts_with('$')) end += FirstNumber(line) + 2;
  }
  if (input.size() < end) return std::nullopt;
  return Message{Kind::kAnswer, end, input.substr(0, input.find('\r'))};
}

// An answer is all up to ReadyForQuery. The text is the tag of its last statement, which has the
// number of rows.
std::optional<Message> FromPostgres(std::string_view input) {
  constexpr size_t kHead = 5;
  std::string_view tag;
  for (size_t at = 0; at + kHead <= input.size();) {
    const size_t end = at + 1 + BigEndian(input.substr(at + 1, 4));
    if (input.size() < end) break;
    const std::string_view body = input.substr(at + kHead, end - at - kHead);
    if (input[at] == 'E') return Message{Kind::kError, end, body};
    if (input[at] == 'Z') return Message{Kind::kAnswer, end, tag};
    if (input[at] == 'C') tag = body;
    at = end;
  }
  return std::nullopt;
}

std::optional<Message> FromNats(std::string_view input) {
  const size_t line_end = input.find("\r\n");
  if (line_end == kNowhere) return std::nullopt;
  const std::string_view line = input.substr(0, line_end);
  size_t end = line_end + 2;
  if (line == "PING") return Message{Kind::kOther, end, line, "PONG\r\n"};
  if (line.starts_with("INFO")) return Message{Kind::kOther, end, line};
  if (line.starts_with("MSG")) end += static_cast<size_t>(NumberAfter(line, " ")) + 2;
  if (input.size() < end) return std::nullopt;
  const std::string_view text = input.substr(0, end);
  const bool failed = line.starts_with("-ERR") || Contains(text, R"("error")");
  return Message{failed ? Kind::kError : Kind::kAnswer, end, text};
}

}  // namespace

std::optional<Message> FirstMessage(Protocol protocol, std::string_view input) {
  switch (protocol) {
    case Protocol::kHttp:
      return FromHttp(input);
    case Protocol::kWebSocket:
      return FromWebSocket(input);
    case Protocol::kRedis:
      return FromRedis(input);
    case Protocol::kPostgres:
      return FromPostgres(input);
    case Protocol::kNats:
      return FromNats(input);
  }
  return std::nullopt;
}

double NumberAfter(std::string_view text, std::string_view marker) {
  const size_t at = marker.empty() ? 0 : text.rfind(marker);
  if (at == kNowhere) return 0;
  const size_t digit = std::min(text.find_first_of("0123456789", at + marker.size()), text.size());
  int64_t number = 0;
  std::from_chars(text.data() + digit, text.data() + text.size(), number);
  return static_cast<double>(number);
}
