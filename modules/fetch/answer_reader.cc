#include "troupe/fetch/answer_reader.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "troupe/fetch/request_head.h"

namespace troupe {
namespace {

// Each chunk may add this much to the limit for lines. That pays for its size and its line breaks,
// but not for endless extensions.
constexpr size_t kChunkFramingBytes = 16;

absl::Status MalformedAnswer(const char* expected) {
  return absl::DataLossError(absl::StrCat("the answer is not valid HTTP: expected ", expected));
}

absl::Status AnswerTooLarge(size_t bytes_max, const char* of = "") {
  return absl::ResourceExhaustedError(
      absl::StrCat("the answer has more than ", bytes_max, " bytes", of));
}

std::string Trimmed(const std::string& text) {
  return std::string(absl::StripAsciiWhitespace(text));
}

std::optional<uint64_t> WholeNumber(const std::string& text, int base) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

// Returns the items of all headers with this name, in lower case.
std::vector<std::string> ItemsOf(const WebHeaders& headers, const char* name) {
  std::vector<std::string> items;
  for (const auto& [key, value] : headers) {
    if (!absl::EqualsIgnoreCase(key, name)) continue;
    for (const auto item : absl::StrSplit(value, ','))
      items.push_back(Trimmed(absl::AsciiStrToLower(item)));
  }
  return items;
}

bool SaysClose(const WebHeaders& headers) {
  return std::ranges::count(ItemsOf(headers, "Connection"), "close") > 0;
}

}  // namespace

AnswerReader::AnswerReader(const WebRequest& request)
    : is_head_(request.method == "HEAD"), keeps_connection_(!SaysClose(request.headers)) {}

absl::Status AnswerReader::Take(std::string_view input) {
  if (input.empty()) {
    keeps_connection_ = false;
    if (next_ == Next::kBodyUntilClosed) next_ = Next::kNothing;
    if (ended()) return absl::OkStatus();
    return absl::DataLossError("the service has closed the connection before its answer was whole");
  }
  while (!input.empty() && !ended()) {
    const bool is_data =
        next_ == Next::kBody || next_ == Next::kBodyUntilClosed || next_ == Next::kChunk;
    if (absl::Status taken = is_data ? TakeData(input) : TakeLine(input); !taken.ok()) return taken;
  }
  // The next request must not take surplus bytes for its answer.
  if (!input.empty()) keeps_connection_ = false;
  return absl::OkStatus();
}

absl::Status AnswerReader::TakeData(std::string_view& input) {
  const std::string_view data = input.substr(0, std::min<uint64_t>(missing_, input.size()));
  if (answer_.body.size() + data.size() > kAnswerBytesMax) return AnswerTooLarge(kAnswerBytesMax);
  answer_.body += data;
  input.remove_prefix(data.size());
  missing_ -= data.size();
  if (missing_ == 0) next_ = next_ == Next::kChunk ? Next::kChunkEnd : Next::kNothing;
  return absl::OkStatus();
}

absl::Status AnswerReader::TakeLine(std::string_view& input) {
  const size_t size = std::min(input.find('\n'), input.size() - 1) + 1;
  if (size > line_bytes_left_) return AnswerTooLarge(kAnswerHeadBytesMax, " of headers");
  line_bytes_left_ -= size;
  line_ += input.substr(0, size);
  input.remove_prefix(size);
  if (!line_.ends_with('\n')) return absl::OkStatus();
  line_.resize(line_.size() - (line_.ends_with("\r\n") ? 2 : 1));
  return OnLine(std::exchange(line_, {}));
}

absl::Status AnswerReader::OnLine(const std::string& line) {
  switch (next_) {
    case Next::kStatus:  // Some servers send a line break after a body.
      return line.empty() ? absl::OkStatus() : OnStatus(line);
    case Next::kHeader:
      return line.empty() ? OnEndOfHead() : OnHeader(line);
    case Next::kChunkSize:
      return OnChunkSize(line);
    case Next::kChunkEnd:
      next_ = Next::kChunkSize;
      return line.empty() ? absl::OkStatus() : MalformedAnswer("the end of a chunk");
    default:  // A trailer.
      if (line.empty()) next_ = Next::kNothing;
      return absl::OkStatus();
  }
}

absl::Status AnswerReader::OnStatus(const std::string& line) {
  const std::vector<std::string> words = absl::StrSplit(line, absl::MaxSplits(' ', 2));
  const uint64_t status = words.size() < 2 ? 0 : WholeNumber(words[1], 10).value_or(0);
  // After 101, the connection would speak another protocol.
  if (!line.starts_with("HTTP/1.") || status < 100 || status > 999 || status == 101)
    return MalformedAnswer("a line such as HTTP/1.1 200 OK");
  if (words[0] == "HTTP/1.0") keeps_connection_ = false;
  answer_ = {static_cast<unsigned>(status), {}, {}};
  next_ = Next::kHeader;
  return absl::OkStatus();
}

absl::Status AnswerReader::OnHeader(const std::string& line) {
  if (line.find_first_of(std::string_view("\r\0", 2)) != line.npos)
    return MalformedAnswer("no control character in a header");
  if (absl::ascii_isblank(line[0]) && !answer_.headers.empty()) {  // The value goes on.
    absl::StrAppend(&answer_.headers.back().second, " ", Trimmed(line));
    return absl::OkStatus();
  }
  const size_t colon = line.find(':');
  const std::string name = Trimmed(line.substr(0, colon));
  if (colon == line.npos || !IsHeaderName(name)) return MalformedAnswer("a header");
  answer_.headers.emplace_back(name, Trimmed(line.substr(colon + 1)));
  return absl::OkStatus();
}

// Finds out where the body ends (RFC 9112, 6.3).
absl::Status AnswerReader::OnEndOfHead() {
  if (answer_.status < 200) {
    next_ = Next::kStatus;
    return absl::OkStatus();
  }
  if (SaysClose(answer_.headers)) keeps_connection_ = false;
  if (is_head_ || answer_.status == 204 || answer_.status == 304) return Expect(0, Next::kBody);
  const std::vector<std::string> codings = ItemsOf(answer_.headers, "Transfer-Encoding");
  const std::vector<std::string> lengths = ItemsOf(answer_.headers, "Content-Length");
  if (!codings.empty()) {
    if (codings.size() > 1 || codings[0] != "chunked")
      return MalformedAnswer("no Transfer-Encoding but chunked");
    // With both headers, a proxy may have seen another end.
    if (!lengths.empty()) keeps_connection_ = false;
    next_ = Next::kChunkSize;
    return absl::OkStatus();
  }
  if (lengths.empty()) {
    missing_ = UINT64_MAX;
    next_ = Next::kBodyUntilClosed;
    return absl::OkStatus();
  }
  const std::optional<uint64_t> length = WholeNumber(lengths[0], 10);
  if (!length || std::ranges::count(lengths, lengths[0]) != std::ssize(lengths))
    return MalformedAnswer("one number as Content-Length");
  return Expect(*length, Next::kBody);
}

absl::Status AnswerReader::OnChunkSize(const std::string& line) {
  const std::optional<uint64_t> size = WholeNumber(Trimmed(line.substr(0, line.find(';'))), 16);
  if (!size) return MalformedAnswer("the size of a chunk");
  line_bytes_left_ = std::min(line_bytes_left_ + kChunkFramingBytes, kAnswerHeadBytesMax);
  if (*size > 0) return Expect(*size, Next::kChunk);
  next_ = Next::kTrailer;
  return absl::OkStatus();
}

absl::Status AnswerReader::Expect(uint64_t bytes, Next data) {
  if (bytes > kAnswerBytesMax) return AnswerTooLarge(kAnswerBytesMax);
  missing_ = bytes;
  next_ = bytes == 0 ? Next::kNothing : data;
  return absl::OkStatus();
}

}  // namespace troupe
