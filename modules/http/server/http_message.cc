#include "troupe/http/server/http_message.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "kj/encoding.h"
#include "troupe/actors/call_origin.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"

namespace troupe {
namespace {

std::string Decoded(std::string_view text, bool plus_is_space = false) {
  const auto decoded =
      kj::decodeBinaryUriComponent({text.data(), text.size()}, {false, plus_is_space});
  if (decoded.hadErrors) {
    kj::throwFatalException(Failed(
        absl::StrCat("the path or query has an invalid escape in \"", std::string(text), "\"")));
  }
  return {reinterpret_cast<const char*>(decoded.begin()), decoded.size()};
}

std::vector<std::string_view> Split(std::string_view text, char separator) {
  std::vector<std::string_view> out;
  for (size_t end = 0; end != text.npos; text.remove_prefix(end + 1)) {
    end = text.find(separator);
    out.push_back(text.substr(0, end));
    if (end == text.npos) break;
  }
  return out;
}

std::string HeaderText(const kj::Maybe<kj::StringPtr>& header) {
  KJ_IF_MAYBE (text, header) return {text->begin(), text->size()};
  return {};
}

std::optional<absl::Duration> TimeoutIn(const std::string& seconds) {
  if (seconds.empty()) return std::nullopt;
  double value = 0;
  if (seconds.find_first_not_of("0123456789.") != seconds.npos ||
      !absl::SimpleAtod(seconds, &value) || !(value > 0) ||
      value > absl::ToDoubleSeconds(kDeadlineMax)) {
    kj::throwFatalException(
        Failed(absl::StrCat("header Request-Timeout: expected a number of seconds from 0 to ",
                            absl::ToDoubleSeconds(kDeadlineMax), ", got \"", seconds, "\"")));
  }
  return absl::Seconds(value);
}

}  // namespace

HttpNames::HttpNames()
    : authorization(builder_.add("Authorization")),
      idempotency_key(builder_.add("Idempotency-Key")),
      webhook_id(builder_.add("Webhook-Id")),
      traceparent(builder_.add("Traceparent")),
      request_timeout(builder_.add("Request-Timeout")),
      origin(builder_.add("Origin")),
      last_event_id(builder_.add("Last-Event-ID")),
      request_method(builder_.add("Access-Control-Request-Method")),
      fetch_site(builder_.add("Sec-Fetch-Site")),
      allow(builder_.add("Allow")),
      retry_after(builder_.add("Retry-After")),
      authenticate(builder_.add("WWW-Authenticate")),
      cache_control(builder_.add("Cache-Control")),
      vary(builder_.add("Vary")),
      allow_origin(builder_.add("Access-Control-Allow-Origin")),
      allow_methods(builder_.add("Access-Control-Allow-Methods")),
      allow_headers(builder_.add("Access-Control-Allow-Headers")),
      allow_credentials(builder_.add("Access-Control-Allow-Credentials")),
      expose_headers(builder_.add("Access-Control-Expose-Headers")),
      max_age(builder_.add("Access-Control-Max-Age")),
      policy(builder_.add("Content-Security-Policy")),
      content_type_options(builder_.add("X-Content-Type-Options")),
      cluster(builder_.add("Troupe-Cluster")),
      table_(builder_.build()) {}

std::optional<HttpReply> HttpRequest::WhyNotSafe(const kj::HttpHeaders& headers) {
  std::optional<HttpReply> out;
  const std::string length = HeaderText(headers.get(kj::HttpHeaderId::CONTENT_LENGTH));
  uint64_t bytes = 0;
  const bool digits = std::ranges::all_of(length, [](char c) { return c >= '0' && c <= '9'; });
  if (headers.get(kj::HttpHeaderId::TRANSFER_ENCODING) != nullptr) {
    out = Problem(411, "expected a header Content-Length instead of Transfer-Encoding");
  } else if (!length.empty() && (!digits || !absl::SimpleAtoi(length, &bytes))) {
    out = Problem(400,
                  absl::StrCat("header Content-Length: expected a number, got \"", length, "\""));
  }
  if (out) out->closes = true;
  return out;
}

// Returns true if the header User-Agent or Accept-Language looks like that of a browser. Either one
// is enough, so that a web page cannot hide the browser by overriding just one of the two.
bool IsBrowser(const kj::HttpHeaders& headers) {
  bool out = false;
  headers.forEach([&out](kj::StringPtr name, kj::StringPtr value) {
    const std::string key = absl::AsciiStrToLower(name.cStr());
    out |= key == "user-agent" && std::string_view(value.cStr()).starts_with("Mozilla/");
    out |= key == "accept-language" && value != "*";
  });
  return out;
}

HttpRequest::Page HttpRequest::PageOf(const kj::HttpHeaders& headers, const HttpNames& names) {
  const std::string site = HeaderText(headers.get(names.fetch_site));
  if (headers.get(names.origin) != nullptr) return Page::kNone;
  // Browsers omit the header Sec-Fetch-Site on unencrypted connections. Without it, assume that any
  // browser request comes from this node's own page (kOwn). Another site could be posing as this
  // node, but HttpGateway::WhyNotFromPage() checks that separately.
  if (site.empty()) return IsBrowser(headers) ? Page::kOwn : Page::kNone;
  if (site == "none") return Page::kNone;
  return site == "same-origin" ? Page::kOwn : Page::kOther;
}

HttpRequest HttpRequest::Read(kj::HttpMethod method, kj::StringPtr url,
                              const kj::HttpHeaders& headers, const HttpNames& names) {
  HttpRequest out;
  out.method = method;
  const std::string_view whole(url.begin(), url.size());
  const size_t mark = whole.find('?');
  auto path = whole.substr(0, mark);
  if (path.starts_with('/')) path.remove_prefix(1);
  if (!path.empty()) {
    for (auto part : Split(path, '/')) out.path.push_back(Decoded(part));
  }
  if (mark != whole.npos) {
    for (auto part : Split(whole.substr(mark + 1), '&')) {
      if (part.empty()) continue;
      const size_t sign = std::min(part.find('='), part.size());
      out.query.emplace_back(Decoded(part.substr(0, sign), true),
                             Decoded(part.substr(std::min(sign + 1, part.size())), true));
    }
  }
  if (out.is_webhook()) {
    if (mark != whole.npos) out.query_text = std::string(whole.substr(mark + 1));
    headers.forEach([&out](kj::StringPtr name, kj::StringPtr value) {
      out.headers.emplace_back(absl::AsciiStrToLower(name.cStr()), value.cStr());
    });
    // The services that send webhooks cannot be told to send the header Authorization. So the token
    // is in the URL.
    for (const auto& [name, value] : out.query) {
      if (name == "token") out.token = value;
    }
  }
  const std::string length = HeaderText(headers.get(kj::HttpHeaderId::CONTENT_LENGTH));
  if (!length.empty()) (void)absl::SimpleAtoi(length, &out.length);
  out.closes =
      absl::EqualsIgnoreCase(HeaderText(headers.get(kj::HttpHeaderId::CONNECTION)), "close");
  out.content_type = HeaderText(headers.get(kj::HttpHeaderId::CONTENT_TYPE));
  const std::string credentials = HeaderText(headers.get(names.authorization));
  if (absl::StartsWithIgnoreCase(credentials, "Bearer ")) {
    out.token = credentials.substr(7);
  } else if (!credentials.empty() && !out.is_webhook()) {
    kj::throwFatalException(Failed("header Authorization: expected Bearer and a token"));
  }
  out.idempotency_key = HeaderText(headers.get(names.idempotency_key));
  if (out.is_webhook() && out.idempotency_key.empty()) {
    out.idempotency_key = HeaderText(headers.get(names.webhook_id));
  }
  out.traceparent = HeaderText(headers.get(names.traceparent));
  out.origin = HeaderText(headers.get(names.origin));
  out.last_event_id = HeaderText(headers.get(names.last_event_id));
  out.cluster = HeaderText(headers.get(names.cluster));
  out.timeout = TimeoutIn(HeaderText(headers.get(names.request_timeout)));
  return out;
}

kj::StringPtr StatusText(unsigned status) {
  switch (status) {
    case 200:
      return "OK";
    case 204:
      return "No Content";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 408:
      return "Request Timeout";
    case 411:
      return "Length Required";
    case 413:
      return "Content Too Large";
    case 415:
      return "Unsupported Media Type";
    case 421:
      return "Misdirected Request";
    case 422:
      return "Unprocessable Content";
    case 431:
      return "Request Header Fields Too Large";
    case 501:
      return "Not Implemented";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    default:
      return "Internal Server Error";
  }
}

HttpReply Problem(unsigned status, std::string_view detail, std::string_view kind) {
  const auto title = StatusText(status);
  Json body = Json::Object({{"type", "about:blank"},
                            {"title", title.cStr()},
                            {"status", status},
                            {"detail", std::string(detail)}});
  if (!kind.empty()) body.Add({{"kind", std::string(kind)}});
  return {status, "application/problem+json", body.text()};
}

std::string BusyText(std::string_view why) {
  const HttpReply reply = Problem(503, why, "overloaded");
  return absl::StrCat("HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nRetry-After: 1\r\n",
                      "Content-Type: ", reply.content_type,
                      "\r\nContent-Length: ", reply.body.size(), "\r\n\r\n", reply.body);
}

HttpReply NoMapYet() { return Problem(503, "this node has no cluster map yet", "disconnected"); }

HttpReply ProblemOf(const kj::Exception& error, bool late) {
  const std::string text = Words(error);
  const bool of_method = IsFromCallee(error);
  switch (error.getType()) {
    case kj::Exception::Type::OVERLOADED:
      return Problem(late && !of_method ? 504 : 503, text, "overloaded");
    case kj::Exception::Type::DISCONNECTED:
      return Problem(503, text, "disconnected");
    case kj::Exception::Type::UNIMPLEMENTED:
      return Problem(501, text, "unimplemented");
    case kj::Exception::Type::FAILED:
      break;
  }
  if (of_method) return Problem(422, text, "failed");
  switch (ErrorCodeOf(error)) {
    case ErrorCode::kNeedsToken:
      return Problem(401, text);
    case ErrorCode::kNotAllowed:
      return Problem(403, text);
    case ErrorCode::kRetryMismatch:
      return Problem(422, "another call was made with the same idempotency key");
    default:
      return Problem(422, text);
  }
}

}  // namespace troupe
