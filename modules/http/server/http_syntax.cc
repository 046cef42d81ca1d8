#include "troupe/http/server/http_syntax.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "kj/encoding.h"
#include "troupe/actors/call_origin.h"

namespace troupe {
namespace {

// Of headers, of parameters and of parts of a path. Each takes far more memory than its text.
constexpr ptrdiff_t kHeadItemsMax = 128;
constexpr size_t kUsualHeadersMax = 12;
constexpr size_t kChunkLineBytesMax = 8 << 10;

// Removes the text up to `separator` and that itself, and returns the text.
std::string_view TakeUntil(char separator, std::string_view& text) {
  const std::string_view out = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(out.size() + 1, text.size()));
  return out;
}

std::string_view WithoutBlanks(std::string_view text) {
  const auto is_blank = [](char c) { return c == ' ' || c == '\t'; };
  while (!text.empty() && is_blank(text.front())) text.remove_prefix(1);
  while (!text.empty() && is_blank(text.back())) text.remove_suffix(1);
  return text;
}

bool HasControls(std::string_view text) {
  return std::ranges::any_of(text, [](char c) { return absl::ascii_iscntrl(c) && c != '\t'; });
}

constexpr auto kIsOfToken = [] {
  std::array<bool, 256> table = {};
  for (const unsigned char c : std::string_view("-!#$%&'*+.^_`|~0123456789")) table[c] = true;
  for (size_t i = 0; i < 26; ++i) table['a' + i] = table['A' + i] = true;
  return table;
}();

// Removes a token (RFC 9110, 5.6.2), such as the name of a header, and returns it.
std::string_view TakeToken(std::string_view& text) {
  const auto end = std::ranges::find_if_not(text, [](unsigned char c) { return kIsOfToken[c]; });
  const std::string_view token(text.begin(), end);
  text.remove_prefix(token.size());
  return token;
}

bool TakeIf(char expected, std::string_view& text) {
  if (!text.starts_with(expected)) return false;
  text.remove_prefix(1);
  return true;
}

bool IsHeader(std::string_view line) {
  return !TakeToken(line).empty() && line.starts_with(':') && !HasControls(line);
}

// Returns true for any number of ;NAME, ;NAME=TOKEN and ;NAME="TEXT". An open quote is the danger:
// a proxy might go on looking for its end in the next lines. RFC 9112 tolerates blanks between the
// parts, but nobody may send them, and proxies differ about them.
bool AreChunkExtensions(std::string_view text) {
  while (TakeIf(';', text)) {
    if (TakeToken(text).empty()) return false;
    if (!TakeIf('=', text) || !TakeToken(text).empty()) continue;
    if (!TakeIf('"', text)) return false;
    while (!TakeIf('"', text)) {
      TakeIf('\\', text);
      if (text.empty()) return false;
      text.remove_prefix(1);
    }
  }
  return text.empty();
}

// A proxy that merges the trailers into the head would see another end of the request, or keep
// using a connection that this node closes.
bool MayBeTrailer(std::string_view line) {
  const std::string name = absl::AsciiStrToLower(std::string(TakeToken(line)));
  return name != "content-length" && name != "transfer-encoding" && name != "connection" &&
         name != "proxy-connection" && name != "upgrade";
}

std::string Expected(const char* where, const std::string& expected, std::string_view got) {
  return absl::StrCat(where, ": expected ", expected, ", got \"", std::string(got.substr(0, 100)),
                      "\"");
}

std::string Decoded(std::string_view text, kj::DecodeUriOptions options, HttpRequest& request) {
  if (std::ranges::none_of(text, [](char c) { return c == '%' || c == '+'; }))
    return std::string(text);
  const auto decoded = kj::decodeBinaryUriComponent({text.data(), text.size()}, options);
  if (decoded.hadErrors) {
    request.mistake =
        absl::StrCat("the path or query has an invalid escape in \"", std::string(text), "\"");
  }
  return std::string(decoded.begin(), decoded.end());
}

// Returns false if `target` is neither a path nor a URL.
bool ReadTarget(std::string_view target, HttpRequest& request) {
  if (target == "*") return request.method == kj::HttpMethod::OPTIONS;
  std::string_view path = TakeUntil('?', target);
  if (const std::string scheme(TakeUntil('/', path)); !scheme.empty()) {
    const bool known =
        absl::EqualsIgnoreCase(scheme, "http:") || absl::EqualsIgnoreCase(scheme, "https:");
    if (!known || !TakeUntil('/', path).empty()) return false;
    request.host = TakeUntil('/', path);
    if (request.host.empty() || absl::StrContains(request.host, '@')) return false;
  }
  request.path.reserve(std::ranges::count(path, '/') + 1);
  const bool ends_empty = path.ends_with('/');
  while (!path.empty()) request.path.push_back(Decoded(TakeUntil('/', path), {}, request));
  if (ends_empty) request.path.emplace_back();
  request.query_text = target;
  const kj::DecodeUriOptions form(/*nulTerminate=*/false, /*plusToSpace=*/true);
  while (!target.empty()) {
    std::string_view value = TakeUntil('&', target);
    if (value.empty()) continue;
    std::string name = Decoded(TakeUntil('=', value), form, request);
    request.query.emplace_back(std::move(name), Decoded(value, form, request));
  }
  return true;
}

std::optional<HttpReply> ReadRequestLine(std::string_view line, HttpRequest& request) {
  std::string_view version = line;
  const std::string method(TakeUntil(' ', version));
  const std::string_view target = TakeUntil(' ', version);
  if (HasControls(line) || line.find('\t') != line.npos || target.empty() ||
      !version.starts_with("HTTP/"))
    return Problem(400, Expected("request line", "METHOD /PATH HTTP/1.1", line));
  request.is_1_0 = version == "HTTP/1.0";
  if (!request.is_1_0 && version != "HTTP/1.1")
    return Problem(505, Expected("request line", "HTTP/1.1 or HTTP/1.0", version));
  KJ_IF_MAYBE (known, kj::tryParseHttpMethod(method.c_str())) {
    request.method = *known;
  } else {
    return Problem(501, Expected("request line", "a method such as GET or POST", method));
  }
  const auto parts =
      std::ranges::count(target.substr(0, target.find('?')), '/') + std::ranges::count(target, '&');
  if (parts <= kHeadItemsMax && ReadTarget(target, request)) return {};
  return Problem(
      400, Expected("request line",
                    absl::StrCat("a path or URL of at most ", kHeadItemsMax, " parts"), target));
}

std::optional<HttpReply> ReadFraming(HttpRequest& request) {
  const auto count = [&request](std::string_view name) {
    return std::ranges::count_if(request.headers, [name](auto& one) { return one.first == name; });
  };
  if (const auto hosts = count("host"); hosts > 1 || (hosts == 0 && !request.is_1_0))
    return Problem(400, Expected("header Host", "one", request.Header("host")));
  const bool has_length = count("content-length") > 0;
  request.chunked = count("transfer-encoding") > 0;
  if (request.chunked && (has_length || request.is_1_0))
    return Problem(400, "header Transfer-Encoding: expected HTTP/1.1 and no Content-Length");
  if (const auto coding = request.Header("transfer-encoding");
      request.chunked && !absl::EqualsIgnoreCase(coding, "chunked")) {
    return Problem(absl::EndsWithIgnoreCase(coding, "chunked") ? 501 : 400,
                   Expected("header Transfer-Encoding", "chunked", coding));
  }
  if (const auto length = request.Header("content-length");
      has_length && !(std::ranges::all_of(length, absl::ascii_isdigit) &&
                      absl::SimpleAtoi(length, &request.length))) {
    return Problem(400, Expected("header Content-Length", "a number", length));
  }
  if (const auto expect = request.Header("expect"); !expect.empty() && !request.is_1_0) {
    request.expects_continue = absl::EqualsIgnoreCase(expect, "100-continue");
    if (!request.expects_continue)
      return Problem(417, Expected("header Expect", "100-continue", expect));
  }
  request.closes |= request.HeaderHas("connection", "close") ||
                    (request.is_1_0 && !request.HeaderHas("connection", "keep-alive"));
  return {};
}

void ReadTimeout(const std::string& seconds, HttpRequest& request) {
  if (seconds.empty()) return;
  const double most = absl::ToDoubleSeconds(kDeadlineMax);
  if (double value = 0; seconds.find_first_not_of("0123456789.") == seconds.npos &&
                        absl::SimpleAtod(seconds, &value) && value > 0 && value <= most) {
    request.timeout = absl::Seconds(value);
  } else {
    request.mistake = Expected("header Request-Timeout",
                               absl::StrCat("a number of seconds from 0 to ", most), seconds);
  }
}

void ReadKnownHeaders(HttpRequest& request) {
  if (request.host.empty()) request.host = request.Header("host");
  request.content_type = request.Header("content-type");
  request.idempotency_key = request.Header("idempotency-key");
  request.traceparent = request.Header("traceparent");
  request.origin = request.Header("origin");
  request.last_event_id = request.Header("last-event-id");
  request.cluster = request.Header("troupe-cluster");
  ReadTimeout(request.Header("request-timeout"), request);
  if (request.is_webhook()) {
    // The services that send webhooks cannot be told which headers to send.
    for (const auto& [name, value] : request.query) {
      if (name == "token") request.token = value;
    }
    if (request.idempotency_key.empty()) request.idempotency_key = request.Header("webhook-id");
  }
  for (const auto& [name, value] : request.headers) {
    if (name == "troupe-session" && !request.session) request.session = request.Header(name);
    // The caller would rely on a key that protects nothing.
    if (name == "idempotency-key" && request.idempotency_key.empty())
      request.mistake = Expected("header Idempotency-Key", "random characters", value);
  }
  const std::string credentials = request.Header("authorization");
  if (absl::StartsWithIgnoreCase(credentials, "Bearer ")) {
    request.token = WithoutBlanks(std::string_view(credentials).substr(7));
  } else if (!credentials.empty() && !request.is_webhook()) {
    request.mistake = "header Authorization: expected Bearer and a token";
  }
}

}  // namespace

size_t HeadSize(std::string_view input, size_t searched) {
  for (size_t at = input.find('\n', searched); at != input.npos; at = input.find('\n', at + 1)) {
    if (input.substr(0, at).ends_with('\n') || input.substr(0, at).ends_with("\n\r")) return at + 1;
  }
  return 0;
}

std::optional<HttpReply> ReadHead(std::string_view head, HttpRequest& request) {
  const auto next_line = [&] {
    const std::string_view line = TakeUntil('\n', head);
    if (line.ends_with('\r')) return line.substr(0, line.size() - 1);
    request.closes = true;  // Scripts send bare line feeds, which proxies read in different ways.
    return line;
  };
  std::string_view line = next_line();
  if (line.empty()) line = next_line();  // Some clients end a body with an extra line.
  if (auto why = ReadRequestLine(line, request)) return why;
  request.headers.reserve(kUsualHeadersMax);
  while (!(line = next_line()).empty()) {
    if (!IsHeader(line))
      return Problem(400, Expected("header", "NAME: VALUE", TakeUntil(':', line)));
    if (std::ssize(request.headers) == kHeadItemsMax)
      return Problem(431, absl::StrCat("the request has more than ", kHeadItemsMax, " headers"));
    std::string name(TakeUntil(':', line));
    absl::AsciiStrToLower(&name);
    // Some proxies take "chunked" and a tab for another coding, or a length and a tab for none.
    if ((name == "content-length" || name == "transfer-encoding") &&
        line.find('\t', line.find_first_not_of(" \t")) != line.npos)
      return Problem(400, Expected("header", "no tab after the value", name));
    request.headers.emplace_back(std::move(name), WithoutBlanks(line));
  }
  ReadKnownHeaders(request);
  return ReadFraming(request);
}

// ---- Bodies

HttpBody::HttpBody(const HttpRequest& request, size_t bytes_max) : bytes_max_(bytes_max) {
  if (!request.chunked) Expect(request.length, Next::kEndOfBody);
  // A webhook gets its body as it was sent.
  const std::string coding = request.is_webhook() ? "" : request.Header("content-encoding");
  if (coding.empty() || absl::EqualsIgnoreCase(coding, "identity") ||
      absl::EqualsIgnoreCase(coding, "utf-8"))
    return;
  problem =
      Problem(415, Expected("header Content-Encoding", "a body that is not compressed", coding));
  problem->headers = "Accept-Encoding: identity\r\n";
}

void HttpBody::Expect(uint64_t bytes, Next then) {
  missing_ = bytes;
  next_ = then;
  if (bytes <= bytes_max_ - text.size()) return;
  problem = Problem(413, absl::StrCat("the body has ", then == Next::kEndOfBody ? "" : "at least ",
                                      std::max<uint64_t>(bytes, bytes + text.size()),
                                      " bytes; at most ", bytes_max_, " are allowed"));
}

void HttpBody::Refuse(const char* expected) {
  problem = Problem(400, Expected("chunked body", expected, line_));
}

size_t HttpBody::Take(std::string_view input) {
  size_t used = 0;
  while (!ended()) {
    const std::string_view data = input.substr(used, missing_);
    text += data;
    used += data.size();
    missing_ -= data.size();
    if (missing_ == 0 && next_ == Next::kEndOfBody) next_ = Next::kNothing;
    if (ended() || used == input.size()) break;
    line_ += input[used++];
    // This allows chunks of one byte, but no endless extensions or trailers.
    if (++framing_bytes_ > 2 * kChunkLineBytesMax + 8 * text.size() ||
        line_.size() > kChunkLineBytesMax) {
      Refuse("shorter extensions and trailers");
    } else if (line_.back() == '\n') {
      OnLine(line_);
      line_.clear();
    }
  }
  return used;
}

void HttpBody::OnLine(std::string_view line) {
  if (line.ends_with("\r\n")) line.remove_suffix(2);
  if (HasControls(line)) return Refuse("a line that ends with CR LF");
  if (next_ == Next::kEndOfChunk) {
    if (!line.empty()) return Refuse("the end of the chunk");
    next_ = Next::kSize;
  } else if (next_ == Next::kSize) {
    const std::string_view size = line.substr(0, line.find(';'));
    const char* const end = size.data() + size.size();
    uint64_t bytes = 0;
    const auto read = std::from_chars(size.data(), end, bytes, 16);
    if (read.ec != std::errc() || read.ptr != end) return Refuse("a hexadecimal size");
    if (!AreChunkExtensions(line.substr(size.size())))
      return Refuse("extensions such as ;NAME=VALUE, without blanks");
    Expect(bytes, bytes == 0 ? Next::kTrailer : Next::kEndOfChunk);
  } else if (line.empty()) {
    next_ = Next::kNothing;
  } else if (!IsHeader(line)) {
    Refuse("a trailer or an empty line");
  } else if (!MayBeTrailer(line)) {
    Refuse("no trailer about the length or the connection");
  }
}

}  // namespace troupe
