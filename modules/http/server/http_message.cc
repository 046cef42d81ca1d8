#include "troupe/http/server/http_message.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"

namespace troupe {

std::string HttpRequest::Header(std::string_view name) const {
  std::string out;
  const char* comma = "";
  for (const auto& [known, value] : headers) {
    if (known == name) out.append(std::exchange(comma, ", ")).append(value);
  }
  return out;
}

bool HttpRequest::HeaderHas(std::string_view name, const char* item) const {
  for (const auto& [known, value] : headers) {
    if (known != name) continue;
    for (const absl::string_view one : absl::StrSplit(value, ',')) {
      if (absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(one), item)) return true;
    }
  }
  return false;
}

kj::StringPtr StatusText(unsigned status) {
  static constexpr std::pair<unsigned, const char*> kTexts[] = {
      {200, "OK"},
      {204, "No Content"},
      {302, "Found"},
      {304, "Not Modified"},
      {400, "Bad Request"},
      {401, "Unauthorized"},
      {403, "Forbidden"},
      {404, "Not Found"},
      {405, "Method Not Allowed"},
      {408, "Request Timeout"},
      {409, "Conflict"},
      {413, "Content Too Large"},
      {415, "Unsupported Media Type"},
      {417, "Expectation Failed"},
      {421, "Misdirected Request"},
      {422, "Unprocessable Content"},
      {426, "Upgrade Required"},
      {429, "Too Many Requests"},
      {431, "Request Header Fields Too Large"},
      {501, "Not Implemented"},
      {503, "Service Unavailable"},
      {504, "Gateway Timeout"},
      {505, "HTTP Version Not Supported"},
      {507, "Insufficient Storage"}};
  for (const auto& [known, text] : kTexts) {
    if (known == status) return text;
  }
  return "Internal Server Error";
}

HttpReply Problem(unsigned status, std::string_view detail, std::string_view kind) {
  const auto title = StatusText(status);
  Json body = Json::Object({{"type", "about:blank"},
                            {"title", title.cStr()},
                            {"status", status},
                            {"detail", std::string(detail)}});
  if (!kind.empty()) body.Add({{"kind", std::string(kind)}});
  return {.status = status,
          .content_type = "application/problem+json",
          .body = body.text(),
          .kind = std::string(kind)};
}

std::string HeadOf(const HttpReply& reply, const HttpRequest& request) {
  const unsigned status = reply.status;
  // There is room for the usual head, and for a small body behind it.
  constexpr size_t kUsualHeadBytes = 128, kSmallBodyBytes = 16 << 10;
  std::string out;
  out.reserve(kUsualHeadBytes + reply.headers.size() +
              std::min(reply.body.size(), kSmallBodyBytes));
  absl::StrAppend(&out, "HTTP/1.1 ", status, " ", StatusText(status).cStr(), "\r\n");
  const auto add = [&out](absl::string_view name, const absl::AlphaNum& value) {
    out.append(name.data(), name.size()).append(": ");
    out.append(value.data(), value.size()).append("\r\n");
  };
  if (reply.closes || request.is_1_0) add("Connection", reply.closes ? "close" : "keep-alive");
  if (reply.events != nullptr) {
    if (!request.is_1_0) add("Transfer-Encoding", "chunked");
    add("Content-Type", "text/event-stream");
    add("Cache-Control", "no-store");
    add("X-Accel-Buffering", "no");  // Otherwise nginx holds the events back.
  } else if (status != 204 && status != 304) {
    add("Content-Length", reply.body.size());
    add("Content-Type", reply.content_type);
  }
  if (!reply.allow.empty()) add("Allow", reply.allow);
  if (status == 429 || status == 503)
    add("Retry-After", absl::ToInt64Seconds(absl::Ceil(reply.retry_after, absl::Seconds(1))));
  if (status == 401) add("WWW-Authenticate", "Bearer");
  if (!reply.policy.empty()) {
    add("Content-Security-Policy", reply.policy);
    add("X-Content-Type-Options", "nosniff");
    if (!absl::StrContains(reply.headers, "Cache-Control:")) add("Cache-Control", "no-cache");
  }
  out.append(reply.headers).append("\r\n");
  return out;
}

std::string LastText(HttpReply reply) {
  reply.closes = true;
  return HeadOf(reply, {}) + reply.body;
}

HttpReply NoMapYet() { return Problem(503, "this node has no cluster map yet", "disconnected"); }

void AddErrorCode(const kj::Exception& error, HttpReply& problem) {
  // The numbers are those of workflows/started.h, which a build may lack.
  static constexpr std::pair<ErrorCode, const char*> kNames[] = {
      {ErrorCode::kStateLost, "state-lost"},
      {ErrorCode::kResultGone, "result-gone"},
      {ErrorCode::kIndexIncomplete, "index-incomplete"},
      {ErrorCode::kStateChanged, "state-changed"},
      {ErrorCode::kEnded, "terminated"},
      {ErrorCode{257}, "workflow-cancelled"},
      {ErrorCode{259}, "workflow-running"},
      {ErrorCode{261}, "workflow-unknown"},
      {ErrorCode{262}, "workflow-ended"},
      {ErrorCode{263}, "workflow-ending"},
      {ErrorCode{264}, "workflow-id-taken"}};
  for (const auto& [code, name] : kNames) {
    if (code == ErrorCodeOf(error))
      problem.body = Json::Raw(problem.body).Add({{"code", name}}).text();
  }
}

HttpReply ProblemOf(const kj::Exception& error, bool late) {
  const std::string text = Words(error);
  const bool of_method = IsFromCallee(error);
  const auto quote = [&](unsigned status, std::string_view kind = {}) {
    HttpReply reply = Problem(status, text, kind);
    AddErrorCode(error, reply);
    reply.cause = std::make_shared<kj::Exception>(error);
    return reply;
  };
  switch (error.getType()) {
    case kj::Exception::Type::OVERLOADED:
      return quote(late && !of_method ? 504 : 503, "overloaded");
    case kj::Exception::Type::DISCONNECTED:
      return quote(503, "disconnected");
    case kj::Exception::Type::UNIMPLEMENTED:
      return quote(501, "unimplemented");
    case kj::Exception::Type::FAILED:
      break;
  }
  if (of_method) return quote(422, "failed");
  switch (ErrorCodeOf(error)) {
    case ErrorCode::kNeedsToken:
      return quote(401);
    case ErrorCode::kNotAllowed:
      return quote(403);
    case ErrorCode::kStateChanged:
      return quote(409);
    case ErrorCode::kRetryMismatch:
      return Problem(422, "another call was made with the same idempotency key");
    default:
      return quote(422);
  }
}

}  // namespace troupe
